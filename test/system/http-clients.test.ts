// The HTTP cache must know every header that real clients and proxies send on their own, or they
// would get no hits. Needs chromium, curl and nginx.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { freePorts, waitUntil } from '@cashe/bench';
import { expressCache } from '@cashe/client/http';
import { TestCluster } from '@cashe/testing';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { Browser } from 'playwright-core';
import { launchChromium } from './console/browser.js';
import { Project } from './support/projects.js';

const project = new Project();
const cashe = new TestCluster().connect();
const cache = expressCache(cashe, { name: 'site', paths: ['/*'] });
const server = createServer((request, response) =>
  cache(request, response, () => {
    cashe.dependOn('pages');
    response.setHeader('content-type', 'text/html').end('<p>page');
  }),
);
const origins: Record<string, string> = {};
let nginx: ChildProcess;
let browser: Browser;

beforeAll(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const [port] = await freePorts(1);
  origins.directly = `http://127.0.0.1:${server.address().port}`;
  origins['behind nginx'] = `http://127.0.0.1:${port}`;
  const folders = ['client_body', 'proxy', 'fastcgi', 'scgi', 'uwsgi'];
  project.write(
    'nginx.conf',
    `user root; daemon off; master_process off; pid nginx.pid; events {}
    http {
      access_log off; ${folders.map((name) => `${name}_temp_path ${name};`).join(' ')}
      server {
        listen 127.0.0.1:${port};
        location / {
          proxy_pass ${origins.directly};
          proxy_set_header Host $http_host;
          proxy_set_header X-Real-IP $remote_addr;
          proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
          proxy_set_header X-Forwarded-Proto $scheme;
          proxy_set_header X-Request-ID $request_id;
        }
      }
    }`,
  );
  const flags = ['-p', project.directory, '-c', project.path('nginx.conf'), '-e', 'stderr'];
  nginx = spawn('nginx', flags, { stdio: 'ignore' });
  await waitUntil('nginx', 100_000, () => fetch(origins['behind nginx']).catch(() => undefined));
  browser = await launchChromium();
});

afterAll(async () => {
  await browser?.close();
  if (nginx?.kill('SIGKILL')) await once(nginx, 'exit');
  server.close().closeAllConnections();
  await cashe.close();
  project.remove();
});

/** Each call is a new visitor, and returns the `Cache-Status`. */
const clients: Record<string, (url: string) => Promise<unknown>> = {
  fetch: async (url) => (await fetch(url)).headers.get('cache-status'),
  curl: async (url) => /^cache-status: (.*)/im.exec(await project.run('curl', '-si', url))[1],
  async 'a page of Chromium'(url) {
    return (await (await browser.newPage()).goto(url)).headerValue('cache-status');
  },
  async 'a script in Chromium'(url) {
    const page = await browser.newPage();
    await page.goto(new URL(url).origin);
    return page.evaluate(`fetch('${url}').then(({ headers }) => headers.get('cache-status'))`);
  },
};

describe.each(['directly', 'behind nginx'])('%s', (way) => {
  it.each(Object.keys(clients))('%s gets a hit without any option', async (name) => {
    const url = `${origins[way]}/${encodeURIComponent(name)}`;
    expect([await clients[name](url), await clients[name](url)]).toEqual([
      'Cashe; fwd=miss',
      'Cashe; hit',
    ]);
  });
});

// Where a client gets the application's version. No node is needed to define a function.
import { once } from 'node:events';
import { createServer } from 'node:net';
import { afterAll, afterEach, beforeAll, expect, it, jest } from '@jest/globals';
import { versionOf } from '../../../src/caching/functions/app-version.js';
import { type Cashe, connect } from '../../../src/index.js';

const server = createServer((socket) => socket.destroy());
let cashe: Cashe;
beforeAll(() => once(server.listen(0, '127.0.0.1'), 'listening'));
afterAll(() => void server.close());
afterEach(() => cashe.close());

async function open(appVersion: string | undefined, variable: string | undefined): Promise<void> {
  const env = jest.replaceProperty(process, 'env', { CASHE_APP_VERSION: variable });
  const endpoints = [`127.0.0.1:${server.address().port}`];
  const options = { endpoints, lazy: true, closeTimeoutMs: 0, appVersion };
  cashe = await connect(options).finally(() => env.restore());
}

it.each([
  ['option', undefined, 'option'],
  ['option', 'variable', 'option'],
  [undefined, 'variable', 'variable'],
  ['', 'variable', 'variable'],
])('with the option %j and the variable %j, uses the %s', async (option, variable, used) => {
  await open(option, variable);
  expect(versionOf(cashe, undefined, 'a cache')).toContain(used);
  expect(cashe.cached('user', () => 1).tagOf()).toBe('user:(-)');
});

it.each([undefined, ''])('with %j for both, a function needs its own version', async (none) => {
  await open(none, none);
  expect(() => cashe.cached('user', () => 1, { version: none })).toThrow(
    /^INVALID_ARGUMENT.*"user".*CASHE_APP_VERSION.*appVersion.*Dockerfile/,
  );
  expect(cashe.cached('user', () => 1, { version: 0 }).tagOf()).toBe('user:(-)');
});

// biome-ignore-start lint/suspicious/noTemplateCurlyInString: these are the placeholders.
it.each([
  ...['$(git rev-parse HEAD)', '`git describe`', 'git rev-parse HEAD', '$GIT_SHA', 'v1-${SHA}'],
  ...['{{ .Values.tag }}', '%COMMIT%', '#{Build}', '<commit>', '{version}', '__BUILD__'],
  ...['COMMIT', 'GIT_COMMIT', 'CI_COMMIT_SHA', 'latest', 'unknown', 'HEAD', '""', ' '],
  ...['undefined', 'shop@undefined', 'null', '[object Promise]', 'vundefined', '1.2.3-undefined'],
  ...['latest\n', ' latest ', '"latest"', "'latest'", 'app:latest', 'placeholder', 'unset'],
  ...['0.0.0-development', 'shop-undefined-prod', '%DATE%', 'v1-%BUILD%-eu'],
  ...['@GIT_SHA@', 'v1-@project.version@', 'NaN', '1.2.NaN'],
])('rejects the placeholder %j', async (version) => {
  await open(undefined, version);
  const rejection = /^INVALID_ARGUMENT.*"user" has the version.*placeholder/;
  expect(() => cashe.cached('user', () => 1)).toThrow(rejection);
  expect(() => cashe.cached('user', () => 1, { version })).toThrow(rejection);
  expect(cashe.cached('user', () => 1, { version: 1 }).tagOf()).toBe('user:(-)');
});
// biome-ignore-end lint/suspicious/noTemplateCurlyInString: see above.

it.each([
  ['fatal: not a git repository', 'development', true],
  ...['dev', 'main', 'master', 'local', 'development', '0.0.0'].flatMap((version) => [
    [version, 'production', true],
    [version, 'development', false],
    [version, undefined, false],
  ]),
  ['refs/heads/main', 'production', true],
  ['main-3f9c2ab', 'production', false],
])('for the version %j with NODE_ENV=%s, rejection is %s', async (version, mode, isRejected) => {
  await open(version, undefined);
  const env = jest.replaceProperty(process, 'env', { NODE_ENV: mode });
  try {
    const define = () => cashe.cached('user', () => 1);
    if (isRejected) expect(define).toThrow(/^INVALID_ARGUMENT.*placeholder/);
    else expect(define).not.toThrow();
    expect(versionOf(cashe, version, 'a cache')).toBe(`own ${version}`);
  } finally {
    env.restore();
  }
});

it.each([
  ...['@shop/web@1.2.3', 'shop@eu@3f9c2ab', '3f9c2ab-fix-NaN'],
  ...['3f9c2ab', '1', 'v1.2.3-4-g3f9c2ab-dirty', 'shop@1.2.3+build.5', 'sha-3f9c2ab', 'version_7'],
  ...['sha256:3f9c', '2027-01-09T18:00:00Z', 'latest-3f9c2ab', 'fix/nullable-3f9c2ab', 'test'],
  ...['fix/null-check-abc1234', 'fix-undefined-user-abc1234', 'abc1234-fix-null', 'null-check-12'],
  ...['feature%2Fa%2Fb-12', 'caf%C3%A9-12', '0.0.0-development-abc1234', 'abc1234\n'],
])('accepts the version %j', async (version) => {
  await open(undefined, version);
  expect(versionOf(cashe, undefined, 'a cache')).toBe(`application ${version}`);
});

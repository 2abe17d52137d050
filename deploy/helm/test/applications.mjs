// Runs the Redis applications of the system tests, which test.sh has installed, outside the cluster.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { connect } from 'node:tls';
import { eventually } from './support.mjs';

/** Adds TLS to the applications' connections, as a sidecar does. */
async function startSidecar(tlsOptions) {
  const server = createServer({ noDelay: true }, (client) => {
    const upstream = connect(tlsOptions).setNoDelay();
    client.on('error', () => upstream.destroy()).pipe(upstream);
    upstream.on('error', () => client.destroy()).pipe(client);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `redis://127.0.0.1:${server.address().port}`;
}

/** `fail` gets the applications' errors. Their main.js describes the requests. */
export async function startApplications(tlsOptions, fail) {
  const args = ['scaling/main.js', await startSidecar(tlsOptions)];
  const child = spawn(process.execPath, args, { cwd: process.env['APPLICATIONS'] });
  const replies = [];
  createInterface({ input: child.stdout }).on('line', (line) => replies.push(line));
  let hasPassed = false;
  void Promise.all([once(child, 'close'), text(child.stderr)]).then(([[code], errors]) => {
    hasPassed = code === 0;
    if (!hasPassed) fail(new Error(errors));
  });
  return {
    request(line) {
      child.stdin.write(`${line}\n`);
      return eventually(`the applications answer "${line}"`, () => replies.shift());
    },
    stop() {
      child.stdin.end();
      return eventually('the applications end', () => hasPassed);
    },
  };
}

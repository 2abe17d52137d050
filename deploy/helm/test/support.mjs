// Commands, waits and API calls for the chart's scenarios.
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { Agent, request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

/** Generous, because containers start slowly on a busy machine. */
export const WAIT_MS_MAX = 180_000;
export const POLL_MS = 200;
export const repository = fileURLToPath(new URL('../../..', import.meta.url));

/** Returns the command's standard output. Rejects with its standard error if it fails. */
export async function run(program, ...args) {
  const options = { timeout: WAIT_MS_MAX, killSignal: 'SIGKILL' };
  return (await promisify(execFile)(program, args, options)).stdout;
}

/** Returns the first truthy result of `check`. */
export async function eventually(what, check) {
  const deadlineMs = performance.now() + WAIT_MS_MAX;
  while (performance.now() < deadlineMs) {
    const result = await check();
    if (result) return result;
    await sleep(POLL_MS);
  }
  throw new Error(`timed out waiting until ${what}`);
}

/**
 * Returns a function that calls the API of control-plane.sh as its administrator, and resolves with
 * undefined for a missing object. A path without a leading slash is in the default namespace.
 */
export function apiClient(directory) {
  const agent = new Agent({ keepAlive: true, ca: readFileSync(join(directory, 'apiserver.crt')) });
  const authorization = `Bearer ${readFileSync(join(directory, 'token'), 'utf8').trim()}`;
  return async (method, resource, body) => {
    const path = resource.startsWith('/') ? resource : `/api/v1/namespaces/default/${resource}`;
    const content = JSON.stringify(body) ?? '';
    const headers = {
      authorization,
      'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
      'content-length': Buffer.byteLength(content),
    };
    const options = { host: '127.0.0.1', port: 6443, agent, method, path, headers };
    const response = await new Promise((resolve, reject) => {
      request(options, resolve).on('error', reject).end(content);
    });
    const result = JSON.parse(await text(response));
    if (response.statusCode === 404) return undefined;
    if (response.statusCode >= 300) throw new Error(`${method} ${path}: ${result.message}`);
    return result;
  };
}

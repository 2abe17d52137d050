// A minimal client of the Kubernetes API that authenticates as the pod's service account.
import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

const ATTEMPTS_MAX = 5;
const ATTEMPT_MS = 5_000;
const RETRY_MS = 1_000;

const accountDirectory =
  process.env['SERVICE_ACCOUNT_DIRECTORY'] ?? '/var/run/secrets/kubernetes.io/serviceaccount';
const accountFile = (name) => readFileSync(join(accountDirectory, name), 'utf8');

export const namespace = () => accountFile('namespace').trim();

async function attempt(method, path, body) {
  const options = {
    host: process.env['KUBERNETES_SERVICE_HOST'],
    port: process.env['KUBERNETES_SERVICE_PORT'],
    method,
    path,
    ca: accountFile('ca.crt'),
    headers: {
      authorization: `Bearer ${accountFile('token').trim()}`,
      'content-type': 'application/json',
    },
    signal: AbortSignal.timeout(ATTEMPT_MS),
  };
  const response = await new Promise((resolve, reject) => {
    request(options, resolve).on('error', reject).end(JSON.stringify(body));
  });
  return { status: response.statusCode, body: JSON.parse(await text(response)) };
}

/**
 * Returns the response's object, or undefined if a GET finds none. Retries network errors and
 * overload, and throws on any other failure. The error's `isTemporary` tells the two apart.
 */
export async function callApi(method, path, body) {
  for (let attempts = 1; ; attempts += 1) {
    const response = await attempt(method, path, body).catch((error) => ({ body: error }));
    const { status = 503 } = response;
    if (status < 300) return response.body;
    if (status === 404 && method === 'GET') return undefined;
    const isTemporary = status === 429 || status >= 500;
    if (!isTemporary || attempts === ATTEMPTS_MAX) {
      const error = new Error(`Kubernetes API: ${method} ${path}: ${response.body.message}`);
      throw Object.assign(error, { isTemporary });
    }
    await sleep(RETRY_MS);
  }
}

// The preStop hook. If a scale-down is removing this pod, it drains the node and removes it from
// the cluster. In every other case, and when in doubt, the node stays a member.
import { spawnSync } from 'node:child_process';
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { callApi, namespace } from './kubernetes-api.mjs';

/** The exit codes of `cashe leave` for an unavailable cluster and for an unfinished removal. */
const RETRYABLE_EXIT_CODES = [3, 4];
const ATTEMPT_MS = 30_000;
const RETRY_MS = 1_000;
/** How long a removed node gets to learn of its removal, write its tombstone and exit. */
const EXIT_MS = 5_000;

const string = { type: 'string' };
const { values: flags } = parseArgs({
  options: { service: string, log: string, 'delay-seconds': string, 'drain-seconds': string },
});
const nodeId = process.env['POD_NAME'];

/** Kubernetes discards a hook's output, so --log names the container's standard error. */
function log(level, message) {
  const record = { time: new Date().toISOString(), level, node: nodeId, message, hook: 'preStop' };
  try {
    appendFileSync(flags.log, `${JSON.stringify(record)}\n`);
  } catch {
    console.error(message);
  }
}

/** Scaling to 0 and uninstalling stop the whole cluster, which keeps its members. */
async function isScaledAway() {
  const [, statefulSet, ordinal] = /^(.+)-(\d+)$/.exec(nodeId);
  const path = `/apis/apps/v1/namespaces/${namespace()}/statefulsets/${statefulSet}/scale`;
  const replicas = (await callApi('GET', path))?.spec.replicas ?? 0;
  return replicas > 0 && Number(ordinal) >= replicas;
}

async function leave(deadlineMs) {
  // The service is the fallback for a node that is not serving. --replace keeps the name usable.
  const endpoints = [process.env['CASHE_ENDPOINT'], flags.service];
  const args = ['leave', nodeId, '--replace', ...endpoints.map((one) => `--endpoint=${one}`)];
  for (;;) {
    const timeoutMs = Math.ceil(Math.min(ATTEMPT_MS, deadlineMs - performance.now()));
    if (timeoutMs <= 0) throw new Error('the node was not drained within shutdown.drainSeconds');
    const result = spawnSync('cashe', [...args, `--timeout=${timeoutMs}`], { encoding: 'utf8' });
    if (result.status === 0) return;
    const reason = result.error?.message ?? result.stderr.trim();
    if (!RETRYABLE_EXIT_CODES.includes(result.status)) throw new Error(reason);
    log('info', `still draining: ${reason}`);
    await sleep(RETRY_MS);
  }
}

try {
  await sleep(flags['delay-seconds'] * 1000);
  const deadlineMs = performance.now() + flags['drain-seconds'] * 1000;
  if (await isScaledAway()) {
    log('info', 'scale-down: draining this node');
    await leave(deadlineMs);
    // The node's exit ends the container, and this hook with it.
    await sleep(EXIT_MS);
  }
} catch (error) {
  log('warn', `stopping without leaving the cluster: ${error.message}`);
  console.error(error.message);
  process.exitCode = 1;
}

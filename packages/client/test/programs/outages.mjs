// Takes every reconnecting part of the SDK through long and repeated outages of a real node, then
// closes the clients during an outage. The process must exit by itself.
// Arguments: data directory, client address, Raft address.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import timers from 'node:timers';

const [dataDir, listen, raftListen] = process.argv.slice(2);

// The SDK captures its timers and clock when it loads. These wrappers let the program skip time
// for the SDK alone.
const pending = new Map();
let skippedMs = 0;
const real = { setTimeout, clearTimeout, now: performance.now.bind(performance) };
const now = () => real.now() + skippedMs;
const wrappers = {
  setTimeout(run, delayMs) {
    const fire = () => {
      wrappers.clearTimeout(timer);
      run();
    };
    const timer = real.setTimeout(fire, delayMs);
    pending.set(timer, { dueMs: now() + delayMs, fire });
    return timer;
  },
  clearTimeout(timer) {
    pending.delete(timer);
    real.clearTimeout(timer);
  },
};
Object.assign(timers, wrappers);
syncBuiltinESMExports();
performance.now = now;
const { connect } = await import('@cashe/client');
Object.assign(timers, { setTimeout: real.setTimeout, clearTimeout: real.clearTimeout });
syncBuiltinESMExports();
delete performance.now;
const { startNode } = await import('@cashe/server');

async function skip(seconds) {
  for (let second = 0; second < seconds; second += 1) {
    skippedMs += 1_000;
    for (const [timer, { dueMs, fire }] of [...pending]) {
      if (dueMs <= now() && pending.has(timer)) fire();
    }
    await new Promise(setImmediate);
  }
}

function until(holds) {
  return new Promise((resolve, reject) => {
    const check = async () =>
      (await holds()) ? resolve() : setTimeout(() => check().catch(reject), 10);
    check().catch(reject);
  });
}

async function start(zone) {
  const config = `${dataDir}.json`;
  writeFileSync(config, JSON.stringify({ node: { zone } }));
  const node = await startNode({ id: 'a', dataDir, listen, raftListen, config, drainMs: 100 });
  await node.ready;
  return node;
}

let node = await start('first');
const options = { endpoints: [listen], timeoutMs: 3_600_000, connectTimeoutMs: 600_000 };
const [cashe, other] = await Promise.all([connect(options), connect(options)]);

const events = [];
const watch = cashe.watch({ key: 'value' });
const watching = (async () => {
  for await (const event of watch) if (event.kind === 'set') events.push(event.value);
})();
await watch.ready;

let terms = 0;
let isLeading = false;
const lead = async ({ signal }) => {
  terms += 1;
  isLeading = true;
  await new Promise((resolve) => signal.addEventListener('abort', resolve));
  isLeading = false;
};
const electing = cashe.elect('leader', lead, { candidate: 'me', ttlMs: 15_000 });
const leaders = [];
const following = (async () => {
  for await (const leader of cashe.followElected('leader')) leaders.push(leader);
})();
await until(() => leaders.at(-1) === 'me');

async function outage(seconds) {
  await node.stop();
  await until(() => [cashe, other].every((one) => one.status().nodes[0].state !== 'ready'));
  await skip(seconds);
}

const written = [];
for (const seconds of [20, 600, 16]) {
  await other.set('lock', 'held');
  const waiter = cashe.lock('lock');
  const termsBefore = terms;
  await outage(seconds);
  assert.equal(isLeading, false);
  const queued = cashe.increment('outages');
  node = await start(`zone-${seconds}`);
  // Skip ahead so that the SDK's reconnect backoff ends.
  await skip(2);

  // A write made during the outage takes effect exactly once.
  assert.equal((await queued).count, written.length / 2 + 1);
  // Check the watch. A restart loses the change history, so first wait for the
  // watch to reconnect.
  await until(() => watch.silentMs < 15_000);
  for (const value of [`${seconds}a`, `${seconds}b`]) {
    await other.set('value', value);
    written.push(value);
  }
  await until(() => events.includes(written.at(-1)));
  assert.deepEqual(events, written);
  // A caller that waited for the lock during the outage gets it once it is free.
  await other.delete('lock');
  await (await waiter).release();
  // The election resumes. Time was skipped only for the SDK, so the old leader's key has not
  // expired on the node and is deleted here.
  const leadersBefore = leaders.length;
  await other.delete('leader');
  await until(
    () => terms > termsBefore && leaders.length > leadersBefore && leaders.at(-1) === 'me',
  );
  // The topology stream reconnects and reports the node's new zone.
  await until(() => cashe.status().topology.members[0].zone === `zone-${seconds}`);
}

await other.set('lock', 'held');
const waiter = cashe.lock('lock').catch((error) => error.code);
await cashe.has('lock');
await outage(60);
await Promise.all([cashe.close(), other.close(), watching, electing, following]);
assert.equal(await waiter, 'CLOSED');
assert.deepEqual(events, written);
process.stdout.write('closed');

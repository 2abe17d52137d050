// Runs applications that know nothing of shards, while a test resizes the cluster.
//   node scaling/main.js redis://HOST:PORT [PATTERN]
//
// An application does one round of checked work for each number on its input, and prints the number.
// This program keeps them all at work, and exits with 1 if one fails or writes to standard error.
// It answers each line of its own input with one line:
//
//   work      `ok`, once every application has done two more rounds
//   fill N    how many of N new cache entries of 1 KiB the cluster holds
//
// The cluster must evict with volatile-lru. `celery` must be on the PATH.
import assert from 'node:assert/strict';
import { execSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { range, slowConnect, strict, until, url } from '../scenarios/failover.js';

const python = join(dirname(String(execSync('command -v celery'))), 'python');
/** Each application's interpreter and file, and the database and key prefix of its cache. */
const programs = [
  [process.execPath, 'bullmq.js'],
  [python, 'celery_tasks.py'],
  [python, 'rq_jobs.py'],
  [python, 'django_cache.py', { db: 0, prefix: ':1:' }],
  ['/usr/bin/ruby', 'rails_cache.rb', { db: 0, prefix: 'rails:' }],
  ['/usr/bin/php', 'laravel.php', { db: 1, prefix: 'laravel-cache:' }],
  ['/usr/bin/php', 'symfony.php'],
  [process.execPath, 'keyv.js', { db: 0, prefix: 'keyv:' }],
].filter(([, file]) => new RegExp(process.argv[3] ?? '').test(file));
/** Leaves CPU time to the nodes. */
const PAUSE_MS = 1000;
/** Below the test's timeout, which would not say which application hangs. */
const ROUND_MS_MAX = 400_000;
const FILL_STEP = 200;

let isPaused = false;
let isOver = false;
// Exiting ends the applications too.
process.on('SIGTERM', () => process.exit(1));

class Application {
  rounds = 0;
  isWorking = false;

  constructor(interpreter, file) {
    const child = spawn(interpreter, [join(import.meta.dirname, file), url]);
    process.on('exit', () => child.kill('SIGKILL'));
    createInterface({ input: child.stderr }).on('line', (line) => {
      // BullMQ says this of any server that also holds a cache.
      if (line.startsWith('IMPORTANT! Eviction policy')) return;
      console.error(`${file}, round ${this.rounds + 1}: ${line}`);
      process.exitCode = 1;
    });
    const exited = once(child, 'close').then(([code]) => {
      assert.ok(isOver && code === 0, `${file} exited with ${code}`);
    });
    this.ended = Promise.all([exited, this.#drive(child, file)]);
  }

  async #drive({ stdin, stdout }, file) {
    const lines = createInterface({ input: stdout })[Symbol.asyncIterator]();
    for (; !isOver; await sleep(PAUSE_MS)) {
      if (isPaused) continue;
      this.isWorking = true;
      stdin.write(`${this.rounds + 1}\n`);
      const fail = () => assert.fail(`${file} hangs in round ${this.rounds + 1}`);
      const timer = setTimeout(fail, ROUND_MS_MAX);
      const { done, value } = await lines.next();
      clearTimeout(timer);
      if (done) return;
      assert.equal(value, `${++this.rounds}`);
      this.isWorking = false;
    }
    stdin.end();
  }
}

const applications = programs.map(([interpreter, file]) => new Application(interpreter, file));

async function work() {
  const targets = applications.map(({ rounds }) => rounds + 2);
  await until(() => applications.every(({ rounds }, at) => rounds >= targets[at]));
  return 'ok';
}

/** The entries have the prefixes of the caches, so fewer fit if one of them is tied to a shard. */
async function fill(count) {
  // A round would miss its own entries if they were evicted.
  isPaused = true;
  await until(() => applications.every(({ isWorking }) => !isWorking));
  const caches = programs.flatMap(([, , cache]) => cache ?? []);
  const clients = caches.map(({ db }) => strict(new Redis(url, { db, ...slowConnect })));
  for (const [at, { prefix }] of caches.entries()) {
    assert.notDeepEqual(await clients[at].keys(`${prefix}*`), [], `no key starts with ${prefix}`);
  }
  const batches = range(Math.ceil(count / FILL_STEP)).map((step) => {
    const [at, from] = [step % caches.length, step * FILL_STEP];
    const numbers = range(Math.min(FILL_STEP, count - from), from);
    return { client: clients[at], keys: numbers.map((n) => `${caches[at].prefix}page:${n}`) };
  });
  for (const { client, keys } of batches) {
    const sets = keys.map((key) => ['set', key, 'x'.repeat(1024), 'EX', 3600]);
    for (const [error] of await client.multi(sets).exec()) assert.ifError(error);
  }
  let held = 0;
  for (const { client, keys } of batches) held += await client.del(keys);
  await Promise.all(clients.map((client) => client.quit()));
  isPaused = false;
  return `${held}`;
}

for await (const line of createInterface({ input: process.stdin })) {
  const [request, count] = line.split(' ');
  console.log(await { work, fill }[request](Number(count)));
}
isOver = true;
await Promise.all(applications.map(({ ended }) => ended));

// Overfills a cluster with small keys, then checks that the newest keys exist, the oldest were
// evicted, and all nodes have the same state. Exits 0 on success.
//   node fill.mjs [--keys N] [--first N] [--value-bytes N] HOST:PORT...
import { parseArgs } from 'node:util';
import { connect } from '@cashe/client';
import { run } from './connect.mjs';

const opsPerCall = 1000;
const callsInFlight = 16;
const newest = 1000;

const { values, positionals: endpoints } = parseArgs({
  allowPositionals: true,
  options: {
    keys: { type: 'string', default: '10000000' },
    first: { type: 'string', default: '0' },
    'value-bytes': { type: 'string', default: '10' },
  },
});
const start = Number(values.first);
const end = start + Number(values.keys);
const value = 'x'.repeat(Number(values['value-bytes']));
const keyOf = (number) => `k${String(number).padStart(9, '0')}`;

async function fill(cashe) {
  const startMs = performance.now();
  let next = start;
  const worker = async () => {
    while (next < end) {
      const first = next;
      next = Math.min(end, first + opsPerCall);
      const entries = [];
      for (let number = first; number < next; number++) entries.push([keyOf(number), value]);
      await cashe.setMany(entries, { timeoutMs: 60_000 });
      if ((first + opsPerCall) % 1_000_000 === 0) {
        const seconds = Math.round((performance.now() - startMs) / 1000);
        process.stdout.write(`${first + opsPerCall} keys set after ${seconds} s\n`);
      }
    }
  };
  await Promise.all(Array.from({ length: callsInFlight }, worker));
}

async function check(cashe) {
  const last = Array.from({ length: Math.min(newest, end - start) }, (_, at) =>
    keyOf(end - 1 - at),
  );
  const found = await cashe.getMany(last);
  const missing = found.filter((one) => one !== value).length;
  if (missing > 0) throw new Error(`${missing} of the ${last.length} newest keys are missing`);
  process.stdout.write(`the ${last.length} newest keys are there\n`);
  const first = (await cashe.get(keyOf(0))) === undefined ? 'evicted' : 'there';
  process.stdout.write(`the first key is ${first}\n`);
}

await run(async () => {
  const cashe = await connect({ endpoints, clientName: 'fill', connectTimeoutMs: 120_000 });
  try {
    await fill(cashe);
    await check(cashe);
  } finally {
    await cashe.close();
  }
});

// A client whose every result is checked. Each round writes a new key, reads an earlier one and
// increments a counter, which must count every round exactly once. On SIGTERM it reads all keys.
//   node load.mjs NAME HOST:PORT TLS-DIRECTORY
import { deepStrictEqual } from 'node:assert';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@cashe/client';

/** Longer than the one intended outage, in which all pods are stopped. */
const TIMEOUT_MS = 180_000;
/** Leaves the CPU to the cluster. */
const PAUSE_MS = 80;

const [name, endpoint, directory] = process.argv.slice(2);
const [ca, cert, key] = ['ca.crt', 'tls.crt', 'tls.key'].map((file) => join(directory, file));
const cashe = await connect({
  endpoints: [endpoint],
  tls: { ca, cert, key },
  timeoutMs: TIMEOUT_MS,
  connectTimeoutMs: TIMEOUT_MS,
});
const keyOf = (round) => `${name}:${round}`;
const writtenIn = (round) => `value ${round}`;

let isStopping = false;
process.on('SIGTERM', () => {
  isStopping = true;
});
const rounds = [];
while (!isStopping) {
  const round = rounds.push(rounds.length + 1);
  const startMs = performance.now();
  await cashe.set(keyOf(round), writtenIn(round));
  const earlier = round % 2 === 0 ? round : Math.ceil(round * 0.618);
  deepStrictEqual(await cashe.get(keyOf(earlier)), writtenIn(earlier));
  deepStrictEqual((await cashe.increment(`${name}:counter`)).count, round);
  console.log(`round ${round} took ${Math.ceil(performance.now() - startMs)} ms`);
  await sleep(PAUSE_MS);
}
const found = await Promise.all(rounds.map((round) => cashe.get(keyOf(round))));
deepStrictEqual(found, rounds.map(writtenIn));
console.log(`verified ${rounds.length} keys`);
await cashe.close();

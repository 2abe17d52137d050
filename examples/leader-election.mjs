// Leader election: three candidates lead one at a time, and a leader stops when `signal` aborts.
// Start a cluster with `npm start`, then `node examples/leader-election.mjs`.
import { setTimeout as pause } from 'node:timers/promises';
import { connect } from '@cashe/client';

const endpoints = [process.env.CASHE_ENDPOINT ?? 'localhost:3000'];

/** A real service would keep leading until it shuts down. */
async function campaign(candidate) {
  const cashe = await connect({ endpoints, timeoutMs: 30_000 });
  const lead = async ({ signal, token }) => {
    console.log(`${await cashe.elected('example:leader')} leads, with token ${token}`);
    for (let step = 0; step < 3 && !signal.aborted; step += 1) await pause(100);
  };
  await cashe.elect('example:leader', lead, { candidate });
  await cashe.close();
}

await Promise.all(['ada', 'grace', 'barbara'].map(campaign));

// A fixed-window rate limiter: three requests per user per minute, across all processes.
// Start a cluster with `npm start`, then `node examples/rate-limiter.mjs`.
import { connect } from '@cashe/client';

const cashe = await connect({
  endpoints: [process.env.CASHE_ENDPOINT ?? 'localhost:3000'],
  timeoutMs: 30_000,
});

async function isAllowed(caller) {
  const limit = { max: 3, ttlMs: 60_000 };
  const { applied } = await cashe.increment(`example:calls:${caller}`, 1, limit);
  return applied;
}

await cashe.delete('example:calls:ada');
for (let call = 1; call <= 5; call += 1) {
  console.log(`call ${call}: ${(await isAllowed('ada')) ? 'served' : 'too many'}`);
}
await cashe.close();

// Moves money between two accounts atomically, and never overdraws the source.
// Start a cluster with `npm start`, then `node examples/transfer.mjs`.
import { connect } from '@cashe/client';

const cashe = await connect({
  endpoints: [process.env.CASHE_ENDPOINT ?? 'localhost:3000'],
  timeoutMs: 30_000,
});

// The hash tag {bank} keeps both keys in one shard, which a transaction requires.
const [ada, bob] = ['example:{bank}:ada', 'example:{bank}:bob'];

async function transfer(amount) {
  try {
    const { results } = await cashe.transaction({
      then: [
        { increment: ada, by: -amount, min: 0 },
        { increment: bob, by: amount },
      ],
    });
    return `ada has ${results[0].count}, bob ${results[1].count}`;
  } catch (error) {
    if (error.code !== 'CONDITION_FAILED') throw error;
    return 'ada has not enough';
  }
}

await cashe.setMany({ [ada]: '100', [bob]: '0' });
for (const amount of [70, 70, 30]) console.log(`${amount}: ${await transfer(amount)}`);
await cashe.close();

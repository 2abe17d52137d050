import { SeededRandom } from '@cashe/simulator';
import { describeDamage } from '../support/damage.js';

const seed = Number(process.env.TEST_SEED);

// The two versions of PostgreSQL share the scripts. The heavy test runs all of them on both.
describeDamage((forKinds, forObjects, major) => {
  const random = new SeededRandom(seed + major);
  return [
    ...forKinds.filter((_, n) => (n + seed + major) % 2 === 0),
    ...Array.from({ length: 3 }, () => random.pick(forObjects)),
  ];
});

import { describe } from '@jest/globals';
import { describeDamage } from '../support/damage.js';

/** Each share has its own servers and timeout. All scripts in one database take over 15 minutes. */
const SHARES = 8;

describe.each([...Array(SHARES).keys()])('share %i of the scripts', (share) => {
  describeDamage((forKinds, forObjects) =>
    [...new Set([...forKinds, ...forObjects])].filter((_, n) => n % SHARES === share),
  );
});

// A replica is a second history only if it can have acknowledged a write that a recovery lost.
import { HISTORY_STEP } from '@cashe/store';
import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { endsHistory, TERM_STEP, withRecoveries } from '../../src/node/history/history.js';

const cut = { group: 1, replicaId: 1, term: 3, index: 50 };
const again = { ...cut, term: TERM_STEP + 4, index: HISTORY_STEP + 70 };
const old = { ...cut, replicaId: 2, isOnlyVoter: false, hasCommitted: false, shardTerm: 0 };
const overtaken = { hasCommitted: true, shardTerm: TERM_STEP + 3 };

it.each([
  ['the same log', overtaken, [cut], false],
  ['a shorter log', { index: 49 }, [cut], false],
  ['a longer log of a deposed leader', { term: 2, index: 60 }, [cut], false],
  ['a longer log', { index: 51 }, [cut], true],
  ['a shorter log of a later leader', { term: 4, index: 45 }, [cut], true],
  ['another shard', { group: 2, index: 51 }, [cut], false],
  ['the recovered history', { term: TERM_STEP + 4, index: HISTORY_STEP + 60 }, [cut], false],
  ['a longer log, two recoveries later', { index: 51 }, [again, cut], true],
  [
    'the log that a second recovery lacked',
    { ...again, index: again.index + 1 },
    [again, cut],
    true,
  ],
  ['a recovered replica that lost', { ...again, isOnlyVoter: true }, [cut], true],
  ['a majority, after a recovery by 0.12.0', overtaken, [], true],
  ['a lone node, after a recovery by 0.12.0', { ...overtaken, hasCommitted: false }, [], false],
  ['an ordinary move', { hasCommitted: true, shardTerm: 9 }, [], false],
])('judges %s', (_, replica, known, ends) => {
  expect(endsHistory({ ...old, ...replica }, known)).toBe(ends);
});

it('lets two nodes agree on a limited list of recoveries in one exchange', () => {
  const small = fc.nat(9);
  const log = fc.record({ group: small, replicaId: small, term: small, index: small });
  const logs = fc.array(log, { maxLength: 600, size: 'max' });
  fc.assert(
    fc.property(logs, logs, (one, other) => {
      const merged = withRecoveries(one, other);
      const distinct = new Set([...one, ...other].map((end) => JSON.stringify(end)));
      expect(merged).toHaveLength(Math.min(distinct.size, 512));
      expect(withRecoveries(other, merged)).toEqual(merged);
    }),
    { numRuns: 20 },
  );
});

/**
 * The conformance suite for `Wal` under power loss, corruption, a full disk and failed syncs. After
 * a power loss the log holds every acknowledged append, and the append in flight either completely
 * or not at all. Damage at the very end is dropped, because it looks like a torn write. Damage
 * elsewhere is rejected with its file and offset. A disk error is permanent.
 */
import { describe } from '@jest/globals';
import { testsWith } from './bench-test.js';
import { describeWalDamage } from './describe-wal-damage.js';
import { describeWalFaults } from './describe-wal-faults.js';
import { describeWalPowerLoss } from './describe-wal-power-loss.js';
import { WalBench, type WalImplementation } from './wal-bench.js';

export function describeWal(name: string, implementation: WalImplementation): void {
  describe(name, () => {
    const it = testsWith(() => WalBench.create(implementation));
    describeWalPowerLoss(it);
    describeWalDamage(it);
    describeWalFaults(it);
  });
}

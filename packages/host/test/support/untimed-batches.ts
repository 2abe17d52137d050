import { jest } from '@jest/globals';
import { ReplicaCommands } from '../../src/commands/replica-commands.js';
import { BatchBudget } from '../../src/commands/work-budget.js';
import { LongRuns } from '../../src/pauses/long-runs.js';

/**
 * During `work`, only its counted steps end a batch. Otherwise a stall of the test's process would
 * cut the batch short and add commits.
 */
export async function withUntimedBatches<T>(work: () => Promise<T>): Promise<T> {
  const { isOverdue } = BatchBudget.prototype;
  const { nowMs } = ReplicaCommands.prototype;
  BatchBudget.prototype.isOverdue = function () {
    ReplicaCommands.prototype.nowMs = () => 0;
    const result = isOverdue.call(this);
    ReplicaCommands.prototype.nowMs = nowMs;
    return result;
  };
  // The units of a gathered span may together take a small share of this limit.
  const limit = jest.spyOn(LongRuns.prototype, 'limitMs', 'get').mockReturnValue(3_600_000);
  try {
    return await work();
  } finally {
    limit.mockRestore();
    BatchBudget.prototype.isOverdue = isOverdue;
  }
}

import { jest } from '@jest/globals';
import { Freeze } from '../../src/transactions/gathering/freeze.js';

/** Until the mocks are restored, coordinators fetch as if their nodes had no replica of a shard. */
export function hideLocalShards(): void {
  jest.spyOn(Freeze.prototype, 'shardAt').mockReturnValue(undefined);
}

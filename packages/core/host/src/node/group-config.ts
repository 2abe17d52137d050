/**
 * Divides the node's buffer limits among its shards. Each shard keeps enough for one maximum-size
 * entry besides its queued proposals, so with many shards the total slightly exceeds the node's
 * limit.
 */
import { deriveLimits, keyGroupCount } from '@cashe/codec';
import type { HostConfig } from '../host-config.js';

export function groupConfig(
  config: HostConfig,
  groupCount: number,
  valueBytesMax: number,
): HostConfig {
  if (groupCount === 1) return config;
  const { entryBytesMax } = deriveLimits(valueBytesMax);
  const parts = keyGroupCount(groupCount);
  const part = (total: number): number => {
    return Math.max(Math.min(total, entryBytesMax), Math.floor(total / parts));
  };
  const proposalBytesMax = part(config.proposalBytesMax);
  const tailBytesMax = Math.floor(config.tailBytesMax / parts);
  return {
    ...config,
    proposalBytesMax,
    tailBytesMax: Math.max(tailBytesMax, proposalBytesMax + entryBytesMax),
    inflightBytesMax: part(config.inflightBytesMax),
    applyingBytesMax: part(config.applyingBytesMax),
    changeBytesMax: part(config.changeBytesMax),
  };
}

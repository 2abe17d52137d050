/**
 * Runs a pipeline's command on all keys in its place among the writes, with the reply that the
 * driver would get by visiting the shards. See docs/internals/transactions.md#pipelines.
 */
import {
  type Bytes,
  type CommandArgs,
  errorTextOf,
  isArrayReply,
  nextCovered,
  type Reply,
  SLOT_COUNT,
  scanShards,
  slotsInScope,
} from '@cashe/codec';
import type { Environment, ShardView } from './environment.js';
import type { KeyspaceUser } from './open-collection.js';

interface ShardVisitor extends KeyspaceUser {
  readonly keyspace: { readonly index: number };
  random(): number;
}

/** Runs the command so that its scans and flushes cover only those shards. */
type Run = (shards: readonly ShardView[], args: CommandArgs) => Reply;

export function runOnAllShards(
  args: CommandArgs,
  scope: Bytes,
  user: ShardVisitor,
  run: Run,
): Reply {
  const { environment, overlay } = user;
  const all = environment.gathering?.shards() ?? [onlyShard(environment)];
  // The coordinator will discard this pass.
  if (all.length === 0) return null;
  const slots = slotsInScope(scope);
  const covered = all.filter(({ runs }) =>
    runs.some(({ start, end }) => {
      const slot = nextCovered(slots, start);
      return slot >= 0 && slot < end;
    }),
  );
  switch (args[0]!.toLowerCase()) {
    case 'scan':
      return scan(args, slots, all, run);
    case 'keys':
      if (covered.some((shard) => shard.mayList?.(user.keyspace.index) === false)) return null;
      return covered.flatMap((shard) => {
        const keys = run([shard], args);
        return isArrayReply(keys) ? keys : [];
      });
    case 'randomkey': {
      const keys = covered.map((shard) => run([shard], args)).filter((key) => key !== null);
      return keys[Math.floor(user.random() * keys.length)] ?? null;
    }
    case 'dbsize':
      if (covered.length === all.length) return run(all, args);
      user.charge(covered.length * overlay.writtenCount);
      return covered.reduce((sum, shard) => sum + overlay.sizeIn(shard, user.keyspace.index), 0);
    default:
      return run(covered, args);
  }
}

function scan(
  args: CommandArgs,
  slots: Uint8Array | undefined,
  shards: readonly ShardView[],
  run: Run,
): Reply {
  const steps = scanShards(args, slots);
  let step = steps.next();
  while (!step.done) {
    const { slot } = step.value;
    const owner = shards.find(({ runs }) =>
      runs.some((one) => one.start <= slot && slot < one.end),
    )!;
    const reply = run([owner], step.value.args);
    if (errorTextOf(reply) !== undefined) return reply;
    step = steps.next({ reply, shard: owner.shard, runs: owner.runs, keyEpoch: owner.keyEpoch });
  }
  return step.value;
}

function onlyShard({ group = 0, keyEpoch = 0, view }: Environment): ShardView {
  return {
    shard: group,
    keyEpoch,
    runs: [{ start: 0, end: SLOT_COUNT }],
    owns: () => true,
    size: (database) => view.size(database),
    scan: (database, cursor, count, prefix) => view.scan(database, cursor, count, prefix),
  };
}

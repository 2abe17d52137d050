// The same sequences and expectations on four shards, without key groups or hash tags.
import { groupOfKey } from '@cashe/codec';
import { hashes, lists, sets } from './families/collections.js';
import { fieldTtls } from './families/field-ttls.js';
import { functions } from './families/functions.js';
import { geo } from './families/geo.js';
import { keys } from './families/keys.js';
import { scripts } from './families/scripts.js';
import { lexicalSets, sortedSets } from './families/sorted-sets.js';
import { sorting } from './families/sorting.js';
import { streamGroups } from './families/stream-groups.js';
import { streams } from './families/streams.js';
import { bits, counters, hyperLogLogs, strings } from './families/strings.js';
import { compareWithRedis } from './harness/differential.js';
import { openNode } from './harness/node-subject.js';
import type { Subject } from './harness/subject.js';

/** Few, because many commands wait for three commits. */
const SEEDS = 1;
const SHARDS = 4;
const COMMANDS_PER_SPAN = 10;
/**
 * A transaction of a sharded cluster cannot flush keys, or change functions or the node's scripts.
 */
const runsAlone = ([name]) => /^(flush|function|script)/i.test(name);

compareWithRedis(
  [
    ...[strings, counters, bits, hyperLogLogs, keys, hashes, fieldTtls, sets, lists, sortedSets],
    ...[lexicalSets, streams, streamGroups, geo, sorting, scripts, functions],
  ].map((family) => ({ ...family, runsAlone })),
  () => openNode(SHARDS),
  SEEDS,
);

describe('on the coordinator', () => {
  // These use one key each, which may be too large to be fetched whole.
  compareWithRedis(
    [bits, hashes, fieldTtls, lists, sortedSets, streamGroups],
    openGathering,
    SEEDS,
  );
});

/** Adds an SMOVE between two shards to every command, so that the coordinator evaluates it. */
async function openGathering(): Promise<Subject> {
  const node = await openNode(SHARDS);
  const names = [1, 2].map((shard) => {
    return [...'abcdefghijklmnop']
      .map((one) => `absent-${one}`)
      .find((key) => groupOfKey(key, SHARDS + 1) === shard);
  });
  let isQueueing = false;
  const wrap = (args) => {
    const name = args[0].toUpperCase();
    const isPlain = isQueueing || /^(HELLO|SELECT|FLUSHALL|MULTI|KEYS)$/.test(name);
    isQueueing = name === 'MULTI' || (isQueueing && name !== 'EXEC');
    return isPlain ? [args] : [['MULTI'], args, ['SMOVE', ...names, 'x'], ['EXEC']];
  };
  const unwrap = ([reply, queued, , executed]) => {
    if (queued === undefined) return reply;
    return queued.startsWith('-') ? queued : executed.slice('*2\r\n'.length, -':0\r\n'.length);
  };
  return {
    close: node.close,
    async send(commands) {
      const replies = [];
      for (let at = 0; at < commands.length; at += COMMANDS_PER_SPAN) {
        const wrapped = commands.slice(at, at + COMMANDS_PER_SPAN).map(wrap);
        const received = await node.send(wrapped.flat());
        replies.push(...wrapped.map(({ length }) => unwrap(received.splice(0, length))));
      }
      return replies;
    },
  };
}

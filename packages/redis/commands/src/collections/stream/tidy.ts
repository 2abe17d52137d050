/**
 * CASHE.XTIDY, the housekeeping of the SDK's consumers. It is internal, and not listed. Each step
 * must check and change the stream atomically, which WATCH cannot do on a busy stream.
 */
import { type Bytes, type CommandArgs, type Reply, TIDY_COMMAND } from '@cashe/codec';
import { integerOf, SYNTAX_ERROR } from '../../arguments.js';
import { type Command, type CommandContext, ONE_KEY } from '../../command.js';
import { CommandError } from '../../errors.js';
import { idleMsOf, openGroup } from './deliveries.js';
import { ConsumerGroup } from './groups.js';
import { MAX_ID, parseId, type StreamId } from './ids.js';
import { countLost } from './losses.js';
import type { Stream } from './stream.js';

/** One call removes at most this many consumers, and passes this many pending entries per group. */
const ITEMS_MAX = 1000;

/** Deletes the entry if every group has delivered it, and none has it pending. */
function removeIfFinished(stream: Stream, id: StreamId): void {
  const isFinished = (group: ConsumerGroup): boolean =>
    id <= group.position.lastId && group.pending(id) === undefined;
  if (!ConsumerGroup.all(stream).every(isFinished)) return;
  removeRuns(stream, [[stream.countBefore(id), stream.countThrough(id)]]);
}

/**
 * Deletes the entries that every group has finished. Some remain after their last acknowledgement,
 * if that group does not remove entries, or when the last group that needed them is destroyed.
 */
function removeAllFinished(stream: Stream): void {
  let lastId = MAX_ID;
  const pending = new Set<StreamId>();
  for (const group of ConsumerGroup.all(stream)) {
    const ids = group.firstPending(ITEMS_MAX).map(({ id }) => id);
    for (const id of ids) pending.add(id);
    const knownId = ids[ITEMS_MAX - 1] ?? MAX_ID;
    for (const bound of [group.position.lastId, knownId]) if (bound < lastId) lastId = bound;
  }
  const runs: [number, number][] = [];
  let start = 0;
  for (const id of [...pending].filter((one) => one <= lastId).sort()) {
    runs.push([start, stream.countBefore(id)]);
    start = stream.countThrough(id);
  }
  runs.push([start, stream.countThrough(lastId)]);
  removeRuns(stream, runs.reverse());
}

/** The runs of indexes must be in descending order, and may be empty. */
function removeRuns(stream: Stream, runs: readonly [start: number, end: number][]): void {
  const filled = runs.filter(([start, end]) => start < end);
  for (const [start, end] of filled) stream.deleteRange(start, end);
  if (filled.length > 0) stream.context.notify('t', 'xdel', stream.key);
}

/** Skips consumers with pending entries, because deleting a consumer would drop those entries. */
function removeConsumers(group: ConsumerGroup, names: readonly Bytes[]): void {
  const { context, key } = group.stream;
  const unused = names.filter((name) => group.consumer(name) && group.pendingCount(name) === 0);
  for (const name of unused.slice(0, ITEMS_MAX)) {
    group.deleteConsumer(name);
    context.notify('t', 'xgroup-delconsumer', key);
  }
}

function removeIdleConsumers(group: ConsumerGroup, idleMsMin: number): void {
  const { context } = group.stream;
  const idle = group.consumers().filter(({ seenMs }) => idleMsOf(context, seenMs) >= idleMsMin);
  removeConsumers(
    group,
    idle.map(({ name }) => name),
  );
}

function isEvictable({ context, key }: Stream): boolean {
  if (context.evictsOnlyTtls) return Boolean(context.keyspace.expiresAt(key));
  return context.evictsAnyKey;
}

/** With REPORT, replies with the number of lost entries and whether the stream can be evicted. */
function tidy(context: CommandContext, args: CommandArgs): Reply {
  const group = openGroup(context, args[1]!, args[2]!);
  const { stream } = group;
  let reply: Reply = [];
  for (let at = 3; at < args.length; at++) {
    const step = args[at]!.toLowerCase();
    const valued = at + 1 < args.length ? step : '';
    if (step === 'report') reply = [countLost(group), isEvictable(stream) ? 1 : 0];
    else if (step === 'finished') removeAllFinished(stream);
    else if (valued === 'entry') removeIfFinished(stream, parseId(args[++at]!));
    else if (valued === 'consumer') removeConsumers(group, [args[++at]!]);
    else if (valued === 'idle') removeIdleConsumers(group, integerOf(args[++at]!));
    else throw new CommandError(SYNTAX_ERROR);
  }
  return reply;
}

export const tidyCommand: Command = {
  name: TIDY_COMMAND,
  group: 'stream',
  summary: 'Removes finished entries and unused consumers, and counts lost entries.',
  syntax: 'key group [REPORT] [FINISHED] [ENTRY id] [CONSUMER name] [IDLE milliseconds]',
  arity: -4,
  access: 'write',
  keys: ONE_KEY,
  reply: 'any',
  isNoScript: true,
  run: tidy,
};

/**
 * Keeps the replies that a read would have had before each span, so that a reader of several shards
 * can choose the same point in all of them. See
 * docs/internals/transactions.md#reads-of-several-shards.
 *
 * Before each further span, the leader saves the reply that its part of the read would have at that
 * moment. The reader then picks the newest span that any leader knows to be decided, and requests
 * every part's reply as of that span.
 */
import {
  type Bytes,
  binaryOf,
  type CommandRequest,
  type CommandResult,
  compareSpans,
  decodeReply,
  encodeCommandRequest,
  encodeReply,
  type Reply,
  type SpanId,
  STAMP_COMMAND,
} from '@cashe/codec';
import { type Evaluator, STEPS_MAX } from '@cashe/commands';
import type { ReplicaView } from '@cashe/host/executor';

interface KeptRead {
  readonly request: CommandRequest;
  /** The revision at which slots had last arrived. */
  readonly arrivedAt: number;
  /** Oldest first. They cover the spans after `since`. */
  readonly versions: { readonly before: SpanId; readonly reply: Bytes }[];
  since: SpanId;
  readers: number;
  /** The spans since its last reader took a version. */
  idleSpans: number;
  untilMs: number;
}

const KEEP_MS = 5_000;
/** A batch is evaluated again if a later op meets a held key, so a version may be taken twice. */
const IDLE_SPANS_MAX = 2;
const VERSIONS_MAX = 1024;
/** The limit on one shard's requests and versions, and what each counts besides its length. */
const BYTES_MAX: number = 16 * 1024 * 1024;
const OVERHEAD_BYTES = 128;
/** A reader gets a version only after its own evaluation has passed the permission checks. */
const anyone = { authorizer: undefined, isReadOnly: true };
const budget = {
  bytesLeft: BYTES_MAX,
  unitBytesMax: BYTES_MAX,
  replyBytesLeft: BYTES_MAX,
  isOverdue: () => false,
};

/** Whether the request starts with `cashe.stamp keep` or `cashe.stamp TERM NUMBER`. */
export function usesVersions({ units }: CommandRequest): boolean {
  if (units.length !== 1 || !units[0]!.isTransaction) return false;
  const [first] = units[0]!.commands;
  return first?.[0] === STAMP_COMMAND && first.length > 1;
}

export class ReadVersions {
  readonly #replica: ReplicaView;
  /** By encoded request, so that the readers of hot keys share their versions. */
  readonly #reads = new Map<Bytes, KeptRead>();
  #bytes = 0;

  constructor(replica: ReplicaView) {
    this.#replica = replica;
  }

  /**
   * Takes the result that a request for which `usesVersions` holds has in the present state. Its
   * reply becomes null if the leader cannot serve it. In its stamp, `changedAt` counts only the
   * arrival of slots.
   */
  serve(request: CommandRequest, result: CommandResult, nowMs: number): CommandResult {
    const [present] = result.replies;
    if (present?.[0] !== '*' || request.units[0]!.watches.length > 0) return result;
    const { database, protocol, units } = request;
    const [[, term, number] = [], ...rest] = units[0]!.commands;
    const unit = { commands: [[STAMP_COMMAND], ...rest], isTransaction: true, watches: [] };
    const plain = { database, protocol, units: [unit], scripts: [], suppliesScripts: false };
    const name = binaryOf(encodeCommandRequest(plain));
    const reply =
      term === 'keep'
        ? this.#keep(name, plain, nowMs)
        : this.#take(name, { term: Number(term), number: Number(number) }, present);
    return { ...result, replies: [encodeReply(reply, protocol)] };
  }

  /** Called after entries are applied. A held shard still has the state before the span. */
  applied(evaluatorOf: () => Evaluator): void {
    if (this.#reads.size === 0) return;
    const { prepared } = this.#replica.store.spans;
    if (prepared === undefined) return;
    const before = { term: prepared.term, number: prepared.number };
    const evaluator = evaluatorOf();
    for (const [name, read] of this.#reads) {
      const { request, versions } = read;
      if (compareSpans(before, versions.at(-1)?.before ?? read.since) <= 0) continue;
      const isUnused = read.readers === 0 && ++read.idleSpans > IDLE_SPANS_MAX;
      const [reply] =
        isUnused || evaluator.steps > STEPS_MAX
          ? []
          : evaluator.evaluate(request, anyone, budget).replies;
      if (reply?.[0] !== '*') {
        this.#drop(name, read);
        continue;
      }
      versions.push({ before, reply });
      this.#bytes += reply.length + OVERHEAD_BYTES;
      while (versions.length > (this.#bytes > BYTES_MAX ? 0 : VERSIONS_MAX)) this.#shift(read);
    }
  }

  /** Drops the reads whose readers have not come back. */
  expire(nowMs: number): void {
    if (this.#reads.size === 0) return;
    for (const [name, read] of this.#reads) if (read.untilMs <= nowMs) this.#drop(name, read);
  }

  /** Returns a stamp, whose span is decided and at or after each one that the shard has applied. */
  #keep(name: Bytes, request: CommandRequest, nowMs: number): Reply {
    const { group, leads, store } = this.#replica;
    const { latest, prepared } = store.spans;
    const since = { term: latest.term, number: latest.number - (prepared === undefined ? 0 : 1) };
    const arrivedAt = this.#arrivedAt;
    let read = this.#find(name);
    if (read === undefined) {
      const bytes = requestBytes(name);
      // The meta group prepares no span, so it never has the state before one.
      if (!leads || group === 0 || this.#bytes + bytes > BYTES_MAX) return null;
      read = { request, arrivedAt, versions: [], since, readers: 0, idleSpans: 0, untilMs: 0 };
      this.#reads.set(name, read);
      this.#bytes += bytes;
    }
    read.readers += 1;
    read.untilMs = nowMs + KEEP_MS;
    return [[group, store.revision, arrivedAt, `${since.term}.${since.number}`]];
  }

  /** Returns the reply with the spans up to `last`, and with no later one. */
  #take(name: Bytes, last: SpanId, present: Bytes): Reply {
    const read = this.#find(name);
    if (read === undefined) return null;
    const isCovered = compareSpans(read.since, last) <= 0;
    const version = read.versions.find(({ before }) => compareSpans(before, last) > 0);
    read.readers = Math.max(0, read.readers - 1);
    read.idleSpans = 0;
    if (!isCovered) return null;
    const [stamp = [], ...replies] = decodeReply(version?.reply ?? present) as Reply[][];
    return [stamp.with(2, read.arrivedAt), ...replies];
  }

  /** Keys that arrive from another shard may have the writes of any span. */
  #find(name: Bytes): KeptRead | undefined {
    const read = this.#reads.get(name);
    if (read === undefined || read.arrivedAt === this.#arrivedAt) return read;
    this.#drop(name, read);
    return undefined;
  }

  get #arrivedAt(): number {
    return this.#replica.store.keyView(0).stampOf?.([]).changedAt ?? 0;
  }

  #shift(read: KeptRead): void {
    const { before, reply } = read.versions.shift()!;
    read.since = before;
    this.#bytes -= reply.length + OVERHEAD_BYTES;
  }

  #drop(name: Bytes, read: KeptRead): void {
    while (read.versions.length > 0) this.#shift(read);
    this.#reads.delete(name);
    this.#bytes -= requestBytes(name);
  }
}

/** The request is kept both encoded and decoded. */
function requestBytes(name: Bytes): number {
  return 4 * (name.length + OVERHEAD_BYTES);
}

/**
 * Announces a pause before an entry whose apply could outlast the election timeout. An entry is
 * applied in one piece, so that nothing sees half of it. See
 * docs/internals/requests.md#large-payloads.
 */
import { ENTRY_BYTES_FLOOR, STALLING_BYTES_MIN, transferMs } from '@cashe/codec';
import type { Entry, LogIndex } from '@cashe/raft';
import { type DecodedEntry, decodeCommitted, effectCountOf } from '@cashe/store';
import type { ReplicaContext, ReplicaView } from '../context/replica-context.js';

type Owner = ReplicaView<never, 'isStaging' | 'rewrittenBytes'>;

type Context = Pick<ReplicaContext, 'pauses'>;

/** Applying this many effects takes about 40 ms. */
const EFFECTS_MAX = 16_384;
/** A smaller entry cannot hold that many. */
const INSPECTED_BYTES_MIN = 8 * EFFECTS_MAX;
/** Generous bounds, since a pause ends as soon as its work does. */
const MS_PER_EFFECT_MAX = 0.05;
const BASE_MS = 1000;
/** Each part of a large entry holds the deadlines of the requests behind it for this long. */
const PART_MS_MAX = 1000;

export function hasManyEffects(decoded: DecodedEntry, bytes: number): boolean {
  return bytes >= INSPECTED_BYTES_MIN && effectCountOf(decoded) > EFFECTS_MAX;
}

export class LongApplies {
  readonly #replica: Pick<Owner, 'group' | 'store'>;
  readonly #context: Context;
  readonly #onAnnounced: () => void;
  /** The entry for which a pause was last requested. */
  #index: LogIndex = 0;

  /** `onAnnounced` is called when an entry that `admits` has rejected may be applied. */
  constructor(replica: Pick<Owner, 'group' | 'store'>, context: Context, onAnnounced: () => void) {
    this.#replica = replica;
    this.#context = context;
    this.#onAnnounced = onAnnounced;
  }

  /** Whether the entry can be applied now. If not, this requests a pause for it. */
  admits(entry: Entry, known: DecodedEntry | undefined): boolean {
    const { index, kind, data } = entry;
    const { store } = this.#replica;
    if (kind !== 'normal' || index === this.#index) return true;
    // A few bytes in the log can patch or copy large strings.
    const rewritten = known === undefined ? 0 : store.rewrittenBytes(known);
    const { prepared, preparedEffects } = store.spans;
    if (prepared !== undefined) {
      // This entry is the decision, which applies what was prepared.
      const bytes = prepared.changes.reduce((sum, { length }) => sum + length, rewritten);
      return this.#admitsWork(
        index,
        preparedEffects.reduce((sum, { length }) => sum + length, 0),
        bytes,
      );
    }
    const isSmall = data.length < INSPECTED_BYTES_MIN && rewritten < STALLING_BYTES_MIN;
    if (isSmall && !store.isStaging) return true;
    const decoded = known ?? decodeCommitted(data);
    const { part } = decoded.payload;
    const { pauses } = this.#context;
    const bytes = part?.totalBytes ?? data.length + rewritten;
    if (bytes > ENTRY_BYTES_FLOOR) pauses.holdDeadlines(PART_MS_MAX);
    if (part !== undefined && part.offset + part.bytes.length < part.totalBytes) return true;
    return this.#admitsWork(index, part?.effectCount ?? effectCountOf(decoded), bytes);
  }

  #admitsWork(index: LogIndex, effects: number, bytes: number): boolean {
    if (effects <= EFFECTS_MAX && bytes < STALLING_BYTES_MIN) return true;
    this.#index = index;
    const msMax = BASE_MS + effects * MS_PER_EFFECT_MAX + transferMs(bytes);
    const { pauses } = this.#context;
    pauses.run({ reason: 'apply', group: this.#replica.group, msMax }, this.#onAnnounced);
    return false;
  }
}

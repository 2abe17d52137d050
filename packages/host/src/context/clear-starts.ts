/**
 * Spares the keys that are written during a clear, for clients that ignore key groups and so cannot
 * tell which shard's revision to compare a key with. See
 * docs/internals/sharding.md#clients-that-ignore-key-groups.
 */
import {
  type DecodedOp,
  decodeClearRange,
  decodeScanPage,
  encodeScanPage,
  type ReadResult,
  type SlotMap,
} from '@cashe/codec';
import type { ReplicaView } from './replica-context.js';

const PREFIXES_MAX = 1024;

export class ClearStarts {
  readonly #replica: ReplicaView;
  /** The revision at which the latest clear of each prefix began, least recently used first. */
  readonly #revisions = new Map<string, number>();
  /** Another leader may have begun a later clear, and keys of other shards have other revisions. */
  #validFor: { readonly term: number; readonly map: SlotMap } | undefined;

  constructor(replica: ReplicaView) {
    this.#replica = replica;
  }

  /** Removes the newer keys from a page. A clear that this leader does not know begins now. */
  withoutNewerKeys(op: DecodedOp, result: ReadResult): ReadResult {
    const { leads, store, term } = this.#replica;
    if (!leads || !result.found) return result;
    if (store.slots.keys.arePlain) {
      this.#revisions.clear();
      return result;
    }
    const { map } = store.slots.state;
    if (this.#validFor?.term !== term || this.#validFor.map !== map) this.#revisions.clear();
    this.#validFor = { term, map };
    const isFirstPage = decodeClearRange(op.value).before.length === 0;
    const start = isFirstPage ? undefined : this.#revisions.get(op.key);
    this.#revisions.delete(op.key);
    this.#revisions.set(op.key, start ?? store.revision);
    const [oldest = ''] = this.#revisions.keys();
    if (this.#revisions.size > PREFIXES_MAX) this.#revisions.delete(oldest);
    if (start === undefined) return result;
    const page = decodeScanPage(result.value);
    const keys = page.keys.filter(({ revision }) => revision <= start);
    return { ...result, value: encodeScanPage({ ...page, keys }) };
  }
}

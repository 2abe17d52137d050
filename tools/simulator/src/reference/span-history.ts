/** Records the calls and the keys of the clients whose transactions span shards. */
import { decodeCommandResult } from '@cashe/codec';
import { checkTransactions, type KeyVersion, type MultiKeyCall } from '../checker/transactions.js';
import { fail } from '../run/failure.js';
import type { ShardCoverage } from '../run/shard-coverage.js';
import type { Effect } from './reference-cache.js';

export const SPAN_PREFIX = 'span-';
/** Keys that only hold a value until it is renamed. They have no history. */
export const SOURCE_PREFIX: string = `${SPAN_PREFIX}source-`;

export class SpanHistory {
  readonly calls: MultiKeyCall[] = [];
  /** The decisions that shards have applied, and the entries that a hold has made void. */
  readonly counts = { commits: 0, aborts: 0, voided: 0 };
  readonly #versions = new Map<string, KeyVersion[]>();
  /** The shard and revision of each key's latest version, if a command has made it. */
  readonly #changes = new Map<string, string>();
  hasClients = false;
  readonly #byId = new Map<string, MultiKeyCall>();
  readonly #coverage: ShardCoverage;
  #clock = 0;

  constructor(coverage: ShardCoverage) {
    this.#coverage = coverage;
  }

  begin(call: Pick<MultiKeyCall, 'id' | 'isTransaction' | 'writes'>): MultiKeyCall {
    const times = { calledAt: ++this.#clock, returnedAt: Number.MAX_SAFE_INTEGER };
    const begun = { ...call, ...times, reads: new Map(), outcome: 'unknown' } as const;
    this.calls.push(begun);
    this.#byId.set(begun.id, begun);
    return begun;
  }

  end(call: MultiKeyCall, outcome: MultiKeyCall['outcome']): void {
    call.returnedAt = ++this.#clock;
    call.outcome = outcome;
    for (const key of call.reads.keys()) this.#versionsOf(key);
  }

  /** The logged results of all other clients begin with the string that names their request. */
  hasResult(result: Uint8Array): boolean {
    const [first = '$'] = decodeCommandResult(result).replies;
    return this.hasClients && !first.startsWith('$');
  }

  /** A value ends with a space and the id of the call that wrote it. */
  changed({ key, kind, record, revision }: Effect, group: number): void {
    if (kind === 'restart' || kind === 'touch' || key.startsWith(SOURCE_PREFIX)) return;
    // Of a unit's writes to one key, only the last is ever visible.
    const change = kind === 'set' || kind === 'delete' ? `${group}/${revision}` : '';
    if (change !== '' && this.#changes.get(key) === change) this.#versionsOf(key).pop();
    this.#changes.set(key, change);
    const value = kind === 'set' ? (record?.value ?? '') : null;
    const writer = value?.split(' ').at(-1);
    const call = this.#byId.get(writer ?? '');
    if (call?.writes.includes(key)) this.#coverage.written(call.id, group);
    this.#versionsOf(key).push({ value, writer, hasTtl: !!record?.ttlMs, at: ++this.#clock });
  }

  /** Call this once no shard is held. */
  check(): void {
    const violation = checkTransactions(this.calls, this.#versions);
    if (violation !== undefined) fail(violation);
  }

  #versionsOf(key: string): KeyVersion[] {
    const absent = { value: null, writer: undefined, hasTtl: false, at: 0 };
    const versions = this.#versions.get(key) ?? [absent];
    this.#versions.set(key, versions);
    return versions;
  }
}

import { Code, type IncrementInput, type ProvidedFields, type Settings } from '@cashe/codec';
import { recordBytes } from '../../src/index.js';

interface ModelRecord {
  value: string;
  revision: number;
  version: number;
  ttlMs: number;
  expireAtMs: number;
  tags: readonly string[];
}

export type ModelOp =
  | (PlainOp & PayloadOptions)
  | {
      readonly kind: 'transaction';
      /** Each key must exist or not exist, as specified. */
      conditions: readonly { readonly key: string; readonly exists: boolean }[];
      ops: readonly ModelStep[];
      elseOps: readonly ModelStep[];
    };

export type ModelStep = PlainOp | { readonly kind: 'get'; key: string };

export type PlainOp =
  | {
      readonly kind: 'set';
      key: string;
      value: string;
      ttlMs: number;
      keepTtl: boolean;
      tags?: readonly string[];
    }
  | { readonly kind: 'delete'; key: string }
  /** `key` is the tag to invalidate. */
  | { readonly kind: 'invalidateTag'; key: string }
  /** 0: no TTL. */
  | { readonly kind: 'touch'; key: string; ttlMs: number }
  | { readonly kind: 'increment'; key: string; step: IncrementInput; ttlMs: number };

interface PayloadOptions {
  readonly returnPrevious?: boolean;
  /** At most one condition is set. */
  readonly condition?: Pick<ProvidedFields, 'ifAbsent' | 'ifPresent' | 'ifRevision'> | undefined;
}

const keyOf = ({ key }: ModelStep): string => key;
const linkBytes = 24;
const tagBytes = (tag: string): number => 150 + tag.length;

/** A naive reference implementation of the store: a single Map in LRU order. */
export class Model {
  readonly records = new Map<string, ModelRecord>();
  nowMs = 0;
  revision = 0;
  /** By tag, in invalidation order: records with the tag and a lower revision are deleted. */
  private readonly invalid = new Map<string, number>();
  private readonly settings: Settings;

  constructor(settings: Settings) {
    this.settings = settings;
  }

  entry(clusterTimeMs: number, restartLeases: boolean, hints: readonly string[]): void {
    this.nowMs = Math.max(this.nowMs, clusterTimeMs);
    if (restartLeases) {
      for (const record of this.records.values()) {
        if (record.ttlMs > 0) record.expireAtMs = this.nowMs + record.ttlMs;
      }
    }
    const due = this.dueKeys();
    for (const key of due) this.records.delete(key);
    if (due.length > 0) this.revision++;
    this.invalid.clear();
    for (const key of hints) this.use(key);
  }

  apply(op: ModelOp): Code {
    if (op.kind === 'transaction') return this.transaction(op);
    if (!this.holds(op)) return Code.CONDITION_FAILED;
    if (op.kind === 'set') return this.set(op);
    if (op.kind === 'increment') return this.increment(op);
    if (op.kind === 'invalidateTag') {
      this.revision++;
      this.invalid.delete(op.key);
      this.invalid.set(op.key, this.revision);
      return Code.OK;
    }
    const record = this.find(op.key);
    if (record === undefined) return Code.NOT_FOUND;
    if (op.kind === 'touch' && !this.keeps(op, record)) return Code.RESOURCE_EXHAUSTED;
    this.revision++;
    this.records.delete(op.key);
    if (op.kind === 'delete') return Code.OK;
    const { ttlMs } = op;
    this.records.set(op.key, { ...record, ttlMs, expireAtMs: this.nowMs + ttlMs });
    this.evict();
    return Code.OK;
  }

  find(key: string): ModelRecord | undefined {
    const record = this.records.get(key);
    if (record === undefined || this.isDue(record)) return undefined;
    const isInvalid = record.tags.some((tag) => (this.invalid.get(tag) ?? 0) > record.revision);
    return isInvalid ? undefined : record;
  }

  /** A tag shared by several keys is charged once. */
  bytes(): number {
    let bytes = 0;
    const tags = new Set<string>();
    for (const [key, record] of this.records) {
      bytes += this.bytesOf(key, record);
      for (const tag of record.tags) {
        if (tags.has(tag)) bytes -= tagBytes(tag);
        tags.add(tag);
      }
    }
    return bytes;
  }

  private bytesOf(
    key: string,
    { tags, ttlMs, value }: Pick<ModelRecord, 'value' | 'ttlMs' | 'tags'>,
  ): number {
    const ofTags = tags.reduce((bytes, tag) => bytes + linkBytes + tagBytes(tag), 0);
    return recordBytes(this.settings, key.length + value.length + ofTags, ttlMs > 0);
  }

  private set(op: Extract<ModelOp, { kind: 'set' }>): Code {
    const { bytesMax, entriesMax, eviction } = this.settings;
    const old = this.find(op.key);
    const kept = op.keepTtl ? old : undefined;
    const specifiedMs =
      op.ttlMs === 0 && kept === undefined ? this.settings.defaultTtlMs : op.ttlMs;
    const ttlMs = specifiedMs > 0 ? specifiedMs : (kept?.ttlMs ?? 0);
    const tags = [...new Set(op.tags ?? [])];
    const bytes = this.bytesOf(op.key, { value: op.value, ttlMs, tags });
    if (bytes > bytesMax) return Code.RESOURCE_EXHAUSTED;
    if (this.loses(op.key, { value: op.value, ttlMs })) return Code.RESOURCE_EXHAUSTED;
    const physical = this.records.get(op.key);
    const before = physical && this.bytesOf(op.key, physical);
    if (eviction !== 'lru' && bytes > (before ?? 0)) {
      const staying = this.staying([op.key]);
      if (staying.bytes + bytes > bytesMax) return Code.RESOURCE_EXHAUSTED;
      const isFull = entriesMax > 0 && staying.entries >= entriesMax;
      if (before === undefined && isFull) return Code.RESOURCE_EXHAUSTED;
    }
    this.revision++;
    this.records.delete(op.key);
    this.records.set(op.key, {
      value: op.value,
      revision: this.revision,
      version: (old?.version ?? 0) + 1,
      ttlMs,
      expireAtMs: specifiedMs > 0 ? this.nowMs + specifiedMs : (kept?.expireAtMs ?? 0),
      tags,
    });
    this.evict();
    return Code.OK;
  }

  private holds({ condition = {}, key }: PlainOp & PayloadOptions): boolean {
    const { ifAbsent, ifPresent, ifRevision } = condition;
    const revision = this.find(key)?.revision ?? 0;
    if (ifRevision !== undefined) return revision === ifRevision;
    return !(ifAbsent && revision > 0) && !(ifPresent && revision === 0);
  }

  private increment({ key, step, ttlMs }: Extract<ModelOp, { kind: 'increment' }>): Code {
    const { by = 1, initial = 0, renewTtl } = step;
    const exact = 2n ** 53n - 1n;
    const isLarge = (count: number | bigint): boolean => count > exact || count < -exact;
    const isWide = [by, initial, step.min ?? 0, step.max ?? 0].some(isLarge);
    const { max = isWide ? 2n ** 63n - 1n : exact, min = isWide ? -(2n ** 63n) : -exact } = step;
    const old = this.find(key);
    const text = old?.value ?? String(initial);
    if (!/^-?[0-9]+$/.test(text)) return Code.INVALID_ARGUMENT;
    if (isLarge(BigInt(text)) && !isWide) return Code.INVALID_ARGUMENT;
    const sum = BigInt(text) + BigInt(by);
    if (sum < min || sum > max) return Code.CONDITION_FAILED;
    const isSpecified = old === undefined || (renewTtl === true && ttlMs > 0);
    const terms = isSpecified ? { ttlMs, keepTtl: false } : { ttlMs: 0, keepTtl: true };
    const tags = old?.tags ?? [];
    return this.set({ kind: 'set', key, value: String(sum), tags, ...terms });
  }

  /** Runs the transaction on a copy without limits, and adopts the result if it fits. */
  private transaction(requested: Extract<ModelOp, { kind: 'transaction' }>): Code {
    const { conditions, elseOps, ops } = requested;
    const holds = conditions.every(({ key, exists }) => exists === (this.find(key) !== undefined));
    const list = holds ? ops : elseOps;
    const boundless = { bytesMax: 1e9, entriesMax: 0, eviction: 'noeviction' } as const;
    const trial = new Model({ ...this.settings, ...boundless });
    trial.nowMs = this.nowMs;
    for (const [tag, revision] of this.invalid) trial.invalid.set(tag, revision);
    for (const [key, record] of this.records) trial.records.set(key, { ...record });
    for (const { kind, key } of list) if (kind === 'get') trial.use(key);
    for (const op of list) {
      if (op.kind === 'get') continue;
      const code = trial.apply(op);
      if (code === Code.INVALID_ARGUMENT || code === Code.CONDITION_FAILED) return code;
      const written = trial.records.get(op.key);
      if (written && this.loses(op.key, written)) return Code.RESOURCE_EXHAUSTED;
    }
    if (!this.hasRoom(list, trial)) return Code.RESOURCE_EXHAUSTED;
    this.revision++;
    this.records.clear();
    for (const [key, record] of trial.records) this.records.set(key, record);
    for (const { kind, key } of list) {
      const record = this.records.get(key);
      const isWritten = kind === 'set' || kind === 'increment';
      if (isWritten && record !== undefined) record.revision = this.revision;
    }
    this.evict();
    return Code.OK;
  }

  private hasRoom(list: readonly ModelStep[], after: Model): boolean {
    const { bytesMax, entriesMax, eviction } = this.settings;
    const isLru = eviction === 'lru';
    const touched = list.filter(({ kind, key }) => kind === 'touch' && this.find(key));
    const kinds = isLru ? ['set', 'increment', 'touch'] : ['set', 'increment', 'delete'];
    const written = list.filter(({ kind }) => kinds.includes(kind));
    // Deleting an expired key frees nothing.
    const keys = written.filter((op) => op.kind !== 'delete' || this.find(op.key)).map(keyOf);
    const sizesIn = (model: Model, names: readonly string[]): number[] =>
      names.flatMap((key) => {
        // Expired records need no space under lru, but still occupy it under the other policies.
        const record = isLru ? model.find(key) : model.records.get(key);
        return record === undefined ? [] : [this.bytesOf(key, record)];
      });
    const [old, now] = [sizesIn(this, keys), sizesIn(after, keys)];
    const sum = (sizes: readonly number[]): number => sizes.reduce((all, one) => all + one, 0);
    const grows = sum(now) > sum(old) || now.length > old.length;
    if (!isLru && !grows) return true;
    // A touched key stays, at its old size.
    if (!isLru) now.push(...sizesIn(this, touched.map(keyOf)));
    const staying = isLru
      ? { bytes: 0, entries: 0 }
      : this.staying([...keys, ...touched.map(keyOf)]);
    const entries = staying.entries + now.length;
    return staying.bytes + sum(now) <= bytesMax && (entriesMax === 0 || entries <= entriesMax);
  }

  private isEvictable({ ttlMs }: ModelRecord): boolean {
    const { eviction } = this.settings;
    return eviction === 'lru' || (eviction === 'volatile-lru' && ttlMs > 0);
  }

  /** The usage without the evictable and the replaced keys. Under volatile-lru, all tags stay. */
  private staying(replaced: readonly string[]): { bytes: number; entries: number } {
    const staying = { bytes: this.bytes(), entries: this.records.size };
    for (const [key, record] of this.records) {
      if (!replaced.includes(key) && !this.isEvictable(record)) continue;
      const tags = this.settings.eviction === 'volatile-lru' ? [] : record.tags;
      staying.bytes -= this.bytesOf(key, { ...record, tags });
      staying.entries--;
    }
    return staying;
  }

  private keeps({ key, ttlMs }: Extract<ModelOp, { kind: 'touch' }>, old: ModelRecord): boolean {
    const { bytesMax, eviction } = this.settings;
    if (eviction !== 'lru') return !this.loses(key, { ...old, ttlMs });
    return ttlMs === 0 || this.bytesOf(key, { ...old, ttlMs }) <= bytesMax;
  }

  /** Whether volatile-lru would evict a key as soon as it got its first TTL. */
  private loses(key: string, { ttlMs, value }: Pick<ModelRecord, 'value' | 'ttlMs'>): boolean {
    const { bytesMax, eviction } = this.settings;
    if (eviction !== 'volatile-lru' || ttlMs === 0 || this.find(key)?.ttlMs !== 0) return false;
    return this.staying([key]).bytes + this.bytesOf(key, { value, ttlMs, tags: [] }) > bytesMax;
  }

  private evict(): void {
    const { bytesMax, entriesMax } = this.settings;
    while (this.bytes() > bytesMax || (entriesMax > 0 && this.records.size > entriesMax)) {
      const coldest = [...this.records].find(([, record]) => this.isEvictable(record));
      if (coldest === undefined) return;
      this.records.delete(this.dueKeys()[0] ?? coldest[0]);
    }
  }

  private use(key: string): void {
    const record = this.find(key);
    if (record === undefined) return;
    this.records.delete(key);
    this.records.set(key, record);
  }

  private dueKeys(): string[] {
    const due = [...this.records].filter(([, record]) => this.isDue(record));
    due.sort(([one, a], [other, b]) => {
      const byTime = a.expireAtMs - b.expireAtMs || a.revision - b.revision;
      return byTime || (one < other ? -1 : 1);
    });
    const gone = new Set(due.map(([key]) => key));
    for (const [tag, revision] of this.invalid) {
      for (const [key, record] of this.records) {
        if (record.tags.includes(tag) && record.revision < revision) gone.add(key);
      }
    }
    return [...gone];
  }

  private isDue({ expireAtMs, ttlMs }: ModelRecord): boolean {
    return ttlMs > 0 && expireAtMs <= this.nowMs;
  }
}

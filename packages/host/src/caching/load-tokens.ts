/**
 * The loads that a shard's leader knows of. A miss registers its key and the load's tags, and a
 * write that names one of them ends that registration. Registrations are numbered, and a token is
 * the highest number among its own. So it is valid exactly if they all still exist with a number
 * that is not higher. See docs/internals/caching.md#load-tokens.
 */
import { type Bytes, detached } from '@cashe/codec';

/** Enough for about 200,000 loads at a time. A stored value frees its registration. */
const BYTES_MAX: number = 48 * 1024 * 1024;
const KEY_OVERHEAD_BYTES = 200;
const TAG_OVERHEAD_BYTES = 160;
/** A key is registered anew when its misses have together named more tags than this. */
const TAGS_PER_KEY_MAX = 1_024;
/** A load that finds nothing never reports back, so its registration ends after this long. */
const IDLE_MS = 3_600_000;
const SWEEP_MS = 60_000;
/** Limits how often a hot key moves to the end of a Set, because each move slows the next. */
const RENEWAL_MS = 1_000;

interface Tag {
  readonly name: string;
  readonly number: number;
  loadCount: number;
}

/** A client connection, and the keys that it was the last to ask for, oldest first. */
interface Holder {
  readonly name: string;
  readonly keys: Set<Bytes>;
  bytes: number;
}

interface Load {
  readonly key: Bytes;
  readonly number: number;
  tags: Map<string, Tag> | undefined;
  holder: Holder | undefined;
  bytes: number;
  askedAtMs: number;
}

export class LoadTokens {
  readonly #bytesMax: number;
  readonly #loads = new Map<Bytes, Load>();
  readonly #tags = new Map<string, Tag>();
  readonly #holders = new Map<string, Holder>();
  #bytes = 0;
  #count = 0;
  #sweptAtMs = 0;

  constructor(bytesMax: number = BYTES_MAX) {
    this.#bytesMax = bytesMax;
  }

  get isEmpty(): boolean {
    return this.#loads.size === 0;
  }

  /**
   * Returns the same token until the key or one of its tags is voided. Those include the tags of
   * earlier misses, because callers with equal tokens share a load.
   */
  issue(key: Bytes, tags: readonly string[], client: string, nowMs: number): number {
    if ((this.#loads.get(key)?.tags?.size ?? 0) > TAGS_PER_KEY_MAX) this.voidKey(key);
    const load = this.#loads.get(key) ?? this.#add(detached(key));
    const isRepeat =
      load.holder !== undefined &&
      nowMs - load.askedAtMs < RENEWAL_MS &&
      tags.every((name) => load.tags?.has(name));
    if (!isRepeat) this.#uncharge(load);
    let token = load.number;
    for (const name of [...(load.tags?.keys() ?? []), ...tags]) {
      token = Math.max(token, this.#link(load, name).number);
    }
    if (isRepeat) return token;
    load.askedAtMs = nowMs;
    this.#charge(load, client);
    if (this.#bytes > this.#bytesMax) this.#shrink();
    return token;
  }

  isValid(token: number, key: Bytes, tags: readonly string[]): boolean {
    const holds = (known: Load | Tag | undefined): boolean =>
      known !== undefined && known.number <= token;
    if (token > this.#count || !holds(this.#loads.get(key))) return false;
    return tags.every((name) => holds(this.#tags.get(name)));
  }

  voidKey(key: Bytes): void {
    const load = this.#loads.get(key);
    if (load === undefined) return;
    this.#loads.delete(key);
    this.#uncharge(load);
    for (const tag of load.tags?.values() ?? []) {
      if (--tag.loadCount === 0 && this.#tags.get(tag.name) === tag) this.#tags.delete(tag.name);
    }
  }

  voidTag(name: string): void {
    this.#tags.delete(name);
  }

  voidKeys(matches: (key: Bytes) => boolean): void {
    for (const key of this.#loads.keys()) if (matches(key)) this.voidKey(key);
  }

  expire(nowMs: number): void {
    if (nowMs - this.#sweptAtMs < SWEEP_MS) return;
    this.#sweptAtMs = nowMs;
    for (const { askedAtMs, key } of this.#loads.values()) {
      if (nowMs - askedAtMs > IDLE_MS) this.voidKey(key);
    }
  }

  #add(key: Bytes): Load {
    const [number, bytes] = [++this.#count, key.length + KEY_OVERHEAD_BYTES];
    const load = { key, number, tags: undefined, holder: undefined, bytes, askedAtMs: 0 };
    this.#loads.set(key, load);
    return load;
  }

  #link(load: Load, name: string): Tag {
    const tag = this.#tags.get(name) ?? { name, number: ++this.#count, loadCount: 0 };
    this.#tags.set(name, tag);
    load.tags ??= new Map();
    const linked = load.tags.get(name);
    if (linked === undefined) load.bytes += name.length + TAG_OVERHEAD_BYTES;
    if (linked !== tag) tag.loadCount += 1;
    load.tags.set(name, tag);
    return tag;
  }

  #charge(load: Load, name: string): void {
    const holder = this.#holders.get(name) ?? { name, keys: new Set(), bytes: 0 };
    this.#holders.set(name, holder);
    holder.keys.add(load.key);
    holder.bytes += load.bytes;
    this.#bytes += load.bytes;
    load.holder = holder;
  }

  #uncharge({ bytes, holder, key }: Load): void {
    if (holder === undefined) return;
    holder.keys.delete(key);
    holder.bytes -= bytes;
    this.#bytes -= bytes;
    if (holder.keys.size === 0) this.#holders.delete(holder.name);
  }

  /** Frees a 64th of the limit. The clients that hold the most lose their oldest loads. */
  #shrink(): void {
    const bytesTarget = this.#bytesMax - this.#bytesMax / 64;
    for (const { keys } of [...this.#holders.values()].sort((a, b) => b.bytes - a.bytes)) {
      for (const key of keys) {
        if (this.#bytes <= bytesTarget) return;
        this.voidKey(key);
      }
    }
  }
}

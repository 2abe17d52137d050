/**
 * Generates Redis commands on keys that share a hash tag: a counter, a string, three queues, a
 * hash and a sorted set. The collections grow and shrink across the size at which the store
 * switches from a packed encoding to a tree.
 */
import type { Bytes, CommandArgs } from '@cashe/codec';
import type { SeededRandom } from '../environment/random.js';
import { digestOf } from '../node/sim-scripts.js';
import type { Swarm } from '../run/swarm.js';

const KEY_NAMES = ['counter', 'text', 'queue', 'taken', 'hash', 'zset'] as const;
type KeyName = (typeof KEY_NAMES)[number];

/** The number of distinct fields or members, and the length to which a queue is trimmed. */
const ELEMENTS_MAX = 48;
const ELEMENTS_PER_COMMAND_MAX = 8;

/** Long scripts: below the election timeout, above it, and beyond the run's limit on a command. */
const WORK_MS: readonly string[] = ['100', '100', '400', '400', 'Infinity'];

const SOURCES: ReadonlyMap<Bytes, Bytes> = new Map(
  Array.from({ length: 16 }, (_, number) => [digestOf(`script ${number}`), `script ${number}`]),
);

export function sourceOf(digest: Bytes): Bytes {
  return SOURCES.get(digest) ?? '';
}

/** The queue on which clients block. */
export function jobsKeyOf(tag: string): string {
  return `{${tag}}jobs`;
}

export class CommandGenerator {
  readonly #random: SeededRandom;
  readonly #swarm: Swarm;
  readonly #name: string;
  #count = 0;

  constructor(random: SeededRandom, swarm: Swarm, name: string) {
    this.#random = random;
    this.#swarm = swarm;
    this.#name = name;
  }

  /** A read whose reply does not depend on the time. */
  read(tag: string): CommandArgs {
    const name = this.#random.pick(KEY_NAMES);
    const key = keyOf(tag, name);
    const isWhole = this.#random.chance(0.5);
    if (this.#random.chance(0.1)) return ['EXISTS', key];
    switch (name) {
      case 'counter':
      case 'text':
        return ['GET', key];
      case 'queue':
      case 'taken':
        return isWhole ? ['LRANGE', key, `-${ELEMENTS_MAX}`, '-1'] : ['LLEN', key];
      case 'hash':
        return isWhole ? ['HMGET', key, ...this.#some(() => [this.#field()])] : ['HLEN', key];
      case 'zset':
        return isWhole ? ['ZRANGE', key, '0', '-1'] : ['ZRANK', key, this.#member()];
    }
  }

  write(tag: string): CommandArgs {
    const random = this.#random;
    const name = random.pick(KEY_NAMES);
    const key = keyOf(tag, name);
    const ttlMs = String(random.pick(this.#swarm.ttlsMs.length > 0 ? this.#swarm.ttlsMs : [1]));
    if (random.chance(this.#swarm.ttls / 4)) {
      return random.chance(0.7) ? ['PEXPIRE', key, ttlMs] : ['PERSIST', key];
    }
    if (random.chance(0.02)) return ['DEL', key];
    if (this.#swarm.blockingClients > 0 && random.chance(0.05)) {
      return ['RPUSH', jobsKeyOf(tag), this.#unique()];
    }
    const grows = random.chance(0.55);
    const count = String(1 + random.below(ELEMENTS_PER_COMMAND_MAX));
    switch (name) {
      case 'counter':
        return ['INCR', key];
      case 'text': {
        const ttl = random.chance(this.#swarm.ttls) ? ['PX', ttlMs] : [];
        return grows ? ['APPEND', key, this.#unique()] : ['SET', key, this.#unique(), ...ttl];
      }
      case 'queue':
        if (!grows) return ['LPOP', key, count];
        return ['RPUSH', key, ...this.#some(() => [this.#padded(this.#unique())])];
      case 'taken':
        if (random.chance(0.1)) return ['RENAME', keyOf(tag, 'queue'), key];
        if (grows) return ['RPOPLPUSH', keyOf(tag, 'queue'), key];
        return ['LTRIM', key, `-${1 + random.below(ELEMENTS_MAX)}`, '-1'];
      case 'hash':
        if (!grows) return ['HDEL', key, ...this.#some(() => [this.#field()])];
        return ['HSET', key, ...this.#some(() => [this.#field(), this.#padded(this.#unique())])];
      case 'zset':
        if (grows) return ['ZADD', key, ...this.#some(() => [this.#score(), this.#member()])];
        if (random.chance(0.5)) return ['ZPOPMIN', key, count];
        return ['ZREM', key, ...this.#some(() => [this.#member()])];
    }
  }

  /** The commands of a transaction with at least one write. */
  transaction(tag: string): CommandArgs[] {
    const others = Array.from({ length: this.#random.below(4) }, () => {
      if (this.#random.chance(0.15)) return ['PTTL', keyOf(tag, this.#random.pick(KEY_NAMES))];
      return this.#random.chance(0.3) ? this.read(tag) : this.write(tag);
    });
    return [...others, this.write(tag)];
  }

  /** A script for `SimScripts`, by its source or its digest. */
  script(tag: string, isRead: boolean): CommandArgs {
    const [digest, source] = this.#random.pick([...SOURCES]);
    const commands = isRead ? [this.read(tag), this.read(tag)] : this.transaction(tag);
    const [name, script] = this.#random.chance(0.8) ? ['EVALSHA', digest] : ['EVAL', source];
    // The script declares one key, and uses others with the same hash tag.
    return [
      isRead ? `${name}_RO` : name,
      script,
      '1',
      keyOf(tag, 'text'),
      JSON.stringify(commands),
      ...(this.#random.chance(this.#swarm.longScripts) ? [this.#random.pick(WORK_MS)] : []),
    ];
  }

  /**
   * Occasionally returns a flush. In a sharded cluster it covers one shard, as the SDK's parts do.
   */
  flush(database: number): CommandArgs | undefined {
    const { flushes, ranges } = this.#swarm;
    // `RangeClient` assumes that only it clears database 0.
    if (!this.#random.chance(flushes) || (ranges && database === 0)) return undefined;
    return [!ranges && this.#random.chance(0.2) ? 'FLUSHALL' : 'FLUSHDB'];
  }

  #some(make: () => readonly string[]): string[] {
    return Array.from({ length: 1 + this.#random.below(ELEMENTS_PER_COMMAND_MAX) }, make).flat();
  }

  #unique(): string {
    this.#count += 1;
    return `${this.#name}.${this.#count},`;
  }

  #field(): string {
    return `f${this.#random.below(ELEMENTS_MAX)}`;
  }

  #member(): string {
    return this.#padded(this.#field());
  }

  #score(): string {
    return String(this.#random.below(20) - 10);
  }

  #padded(text: string): string {
    return text.padEnd(this.#swarm.elementBytes, '_');
  }
}

function keyOf(tag: string, name: KeyName): string {
  return `{${tag}}${name}`;
}

/**
 * `restore --if-absent` builds a key under a temporary name and then renames it, unless the key
 * exists by then. So applications never see a part of it, and none of their writes is replaced.
 */
import { randomBytes } from 'node:crypto';
import {
  type Bytes,
  hashTag,
  isArrayReply,
  KEY_BYTES_MAX,
  KeyGroups,
  SLOT_COUNT,
  unitOf,
} from '@cashe/codec';
import { type Destination, rejectionOf, Skip } from '@cashe/migration/writing';
import { type CacheSettings, SlotHash } from '@cashe/proto';
import { CommandError, exitCodes } from '../../program/exit-codes.js';

/** The temporary key of an interrupted restore expires this long after its last write. */
const ABANDONED_MS = 600_000;
/** After this many tags, the search for one in the key's slot ends, and the rename copies. */
const TAGS_MAX: number = 32 * SLOT_COUNT;

/** Chooses temporary names in the slots of their keys, where renaming copies nothing. */
export class StagingNames {
  readonly #mark: string = `cashe-restore:${randomBytes(6).toString('hex')}:`;
  readonly #groups: KeyGroups;
  /** Whether the caller may use only certain prefixes, so that a name must begin with its key. */
  #isConfined = false;
  #count = 0;

  constructor(groups: KeyGroups) {
    this.#groups = groups;
  }

  static async open(
    destination: Destination,
    settings: CacheSettings | undefined,
  ): Promise<StagingNames> {
    const hash = settings?.slotHash === SlotHash.REDIS ? 'redis' : 'murmur3';
    const names = new StagingNames(KeyGroups.parse(settings?.keyGroups ?? '').withHash(hash));
    const probe = unitOf(['GETDEL', names.#mark]);
    const reply = await destination.write(probe, 0, names.#mark).catch((error: unknown) => {
      if (!(error instanceof CommandError) || error.exitCode !== exitCodes.refused) throw error;
    });
    names.#isConfined = reply !== null;
    return names;
  }

  next(key: Bytes, database: number): Bytes {
    const start = this.#isConfined ? key.slice(0, KEY_BYTES_MAX / 2) : '';
    const stem = `${start}${this.#mark}${this.#count++}`;
    const slot = this.#groups.slotOf(key, database);
    let name = `${stem}{${hashTag(key)}}`;
    // A key that is empty, very long or has a stray brace cannot be its own hash tag.
    for (let tag = 0; tag < TAGS_MAX; tag++) {
      if (name.length <= KEY_BYTES_MAX && this.#groups.slotOf(name, database) === slot) break;
      name = `${stem}{${tag}}`;
    }
    return name;
  }
}

/** The temporary key that a KeyWriter writes in place of the target. */
export class StagedKey {
  readonly key: Bytes;
  readonly #destination: Destination;
  readonly #database: number;
  readonly #target: Bytes;

  constructor(destination: Destination, database: number, target: Bytes, names: StagingNames) {
    this.key = names.next(target, database);
    this.#destination = destination;
    this.#database = database;
    this.#target = target;
  }

  get expiresAtMs(): number {
    return performance.now() + ABANDONED_MS;
  }

  /** Only saves the work and the memory of a copy. `publish` decides. */
  async isTaken(): Promise<boolean> {
    const unit = unitOf(['EXISTS', this.#target]);
    return (await this.#destination.write(unit, this.#database, this.#target)) === 1;
  }

  /** `mayRunEmpty` means that all of the key's fields have TTLs. Throws a Skip. */
  async publish(
    expiresAtMs: number,
    mayRunEmpty: boolean,
  ): Promise<'written' | 'kept' | 'expired'> {
    const { key } = this;
    const leftMs = Math.max(1, Math.round(expiresAtMs - performance.now()));
    const commands = [
      leftMs === Infinity ? ['PERSIST', key] : ['PEXPIRE', key, String(leftMs)],
      ['RENAMENX', key, this.#target],
      ['DEL', key],
    ];
    const unit = { commands, isTransaction: true, watches: [] };
    const reply = (await this.#destination.write(unit, this.#database, key)) ?? null;
    const [found, renamed = null] = isArrayReply(reply) ? reply : [undefined, reply];
    if (typeof renamed === 'number') return renamed === 1 ? 'written' : 'kept';
    if (found !== 0) throw new Skip(rejectionOf(renamed) ?? 'the key could not be renamed');
    if (mayRunEmpty) return 'expired';
    throw new Skip('the key was evicted while it was being copied');
  }
}

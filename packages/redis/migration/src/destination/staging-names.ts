/** The temporary names under which a restore or an import builds its keys. */
import { randomBytes } from 'node:crypto';
import { type Bytes, hashTag, KEY_BYTES_MAX, KeyGroups, SLOT_COUNT, unitOf } from '@cashe/codec';
import { CommandError, exitCodes } from '@cashe/codec/failures';
import { type CacheSettings, SlotHash } from '@cashe/proto';
import type { Destination } from './destination.js';

export const STAGING_MARK = 'cashe-restore:';
const STAGING_NAME = new RegExp(`${STAGING_MARK}[\\da-f]{12}:\\d+\\{`);
/** After this many tags, the search for one in the key's slot ends, and the rename copies. */
const TAGS_MAX: number = 32 * SLOT_COUNT;

/** Chooses temporary names in the slots of their keys, where renaming copies nothing. */
export class StagingNames {
  readonly #mark: string = `${STAGING_MARK}${randomBytes(6).toString('hex')}:`;
  readonly #groups: KeyGroups;
  /** Whether the caller may use only certain prefixes, so that a name must begin with its key. */
  #isConfined = false;
  #count = 0;

  constructor(groups: KeyGroups) {
    this.#groups = groups;
  }

  static async open(
    destination: Destination,
    settings: Pick<CacheSettings, 'keyGroups' | 'slotHash'> | undefined,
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

export function isStagingName(key: Bytes): boolean {
  return key.endsWith('}') && STAGING_NAME.test(key);
}

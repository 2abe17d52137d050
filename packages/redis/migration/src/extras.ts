/** Reads what the servers of a source hold besides keys: function libraries and search indexes. */
import { type Bytes, listOf } from '@cashe/codec';
import { unlessRejected } from './source/key-reader.js';
import { infoOf } from './source/redis-info.js';
import { type Readable, recordOf, textOf } from './source/redis-source.js';

interface Extras {
  /** The code of each function library, by name. */
  readonly libraries: Map<Bytes, Bytes>;
  /** What cannot be imported. */
  readonly losses: Set<string>;
}

/** Redis Cluster does not copy libraries between primaries, so each may have others. */
export async function readExtras(servers: readonly Readable[]): Promise<Extras> {
  const { libraries, losses }: Extras = { libraries: new Map(), losses: new Set() };
  for (const redis of servers) {
    const info = await infoOf(redis);
    const listed = await redis.call('FUNCTION', 'LIST', 'WITHCODE').catch(unlessRejected);
    for (const library of listOf(listed ?? []).map(recordOf)) {
      const [name = '', code = ''] = [library.get('library_name'), library.get('library_code')];
      if (!libraries.has(name)) libraries.set(name, code);
      else if (libraries.get(name) !== code) {
        losses.add(`another version of the function library ${name}: the primaries differ`);
      }
    }
    if (listed === undefined && /^number_of_libraries:[1-9]/m.test(info)) {
      losses.add('the function libraries: Redis does not allow FUNCTION LIST');
    }
    if (!/^module:name=(search|ft),/m.test(info)) continue;
    for (const index of listOf((await redis.call('FT._LIST').catch(unlessRejected)) ?? [])) {
      losses.add(`the search index ${textOf(index)}`);
    }
  }
  return { libraries, losses };
}

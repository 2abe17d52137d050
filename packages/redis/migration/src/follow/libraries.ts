/** Keeps the cluster's function libraries equal to those of the source. */
import { listOf } from '@cashe/codec';
import { CommandError, exitCodes } from '@cashe/codec/failures';
import type { Copier } from '../copier.js';
import { clusterReader } from '../destination/cluster-reader.js';
import { readExtras } from '../extras.js';
import type { LiveSource } from '../source/live-source.js';
import { recordOf } from '../source/redis-source.js';

/** The names of imported libraries are recorded as the keys of this database. */
const LIBRARIES = -1;

/** Deletes only libraries that an import has loaded. Resolves to what cannot be imported. */
export async function mirrorLibraries(source: LiveSource, copier: Copier): Promise<Set<string>> {
  const servers = source.layout.servers.map(({ url }) => source.connections.to(url, 0));
  const { libraries, losses } = await readExtras(await Promise.all(servers));
  copier.imported?.add(LIBRARIES, [...libraries.keys()]);
  for (const code of libraries.values()) await copier.copyLibrary(code);
  if (losses.size > 0) return losses;
  const cashe = clusterReader(copier.destination, 0);
  // A user who may not list libraries has not loaded any.
  for (const library of listOf(await cashe.call('FUNCTION', 'LIST').catch(unlessRefused))) {
    const name = recordOf(library).get('library_name') ?? '';
    if (libraries.has(name) || !copier.imported?.has(LIBRARIES, name)) continue;
    await cashe.call('FUNCTION', 'DELETE', name);
    copier.imported.delete(LIBRARIES, [name]);
  }
  return losses;
}

function unlessRefused(error: unknown): null {
  if (error instanceof CommandError && error.exitCode === exitCodes.refused) return null;
  throw error;
}

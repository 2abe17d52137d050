/** Estimates whether a backup fits beside a cluster's present data. */
import { quantity, unitOf } from '@cashe/codec';
import { sizeText } from '@cashe/codec/units';
import {
  abandonedCopies,
  type Destination,
  openDryRun,
  type Room,
  type Usage,
  unlessFailed,
} from '@cashe/migration/writing';
import type { BackupPart, CacheSettings } from '@cashe/proto';
import {
  batchesOf,
  databaseOf,
  nameOf,
  partBytes,
  type Saved,
  type Selection,
} from './backup-batches.js';
import { PartWriter } from './part-writer.js';

/** See `CacheSettings.entry_bytes`. */
const TTL_BYTES = 28;
const OLD_ENTRY_BYTES = 64;
/** After this many small collections of a type, only a sample of them is measured. */
const MEASURED_MIN = 2000;
const SAMPLE_EVERY = 17;
/** A key may exceed the limit by the consumers' reserve, which is at most this part of it. */
const RESERVE_PART = 1 / 32;
const RESERVE_BYTES_MIN = 256 * 1024;

interface Forecast {
  /** Says by how much the backup does not fit, if it does not. */
  readonly shortage: string | undefined;
  /** The positions of the keys that exceed a node's whole cache, and would empty it in vain. */
  readonly oversized: ReadonlySet<number>;
}

/** A generous bound, which saves the forecast if the cluster has plenty of room. */
export function bytesAtMost(saved: Saved): number {
  if (!('type' in saved)) return 3 * saved.key.length + saved.value.length + 160;
  return 3 * partBytes(saved) + 64 * saved.items.length + 160;
}

/** Compares what the restore adds to the cluster with its free memory. */
export async function forecast(
  selection: Selection,
  destination: Destination,
  { free, isEmpty }: Usage,
  { bytesMax, entryBytes }: CacheSettings,
  { ifAbsent, keepsTtl }: { readonly ifAbsent: boolean; readonly keepsTtl: boolean },
): Promise<Forecast> {
  const cluster = isEmpty ? undefined : destination;
  const added = { bytes: 0, entries: 0, oversized: new Set<number>() };
  const keyBytesMax = bytesMax + Math.max(RESERVE_BYTES_MIN, RESERVE_PART * bytesMax);
  const measure = await collectionMeter();
  for await (const { entries, parts, first, savedAtMs } of batchesOf(selection)) {
    const ageMs = keepsTtl ? 0 : Math.max(0, Date.now() - savedAtMs);
    const sizes = entries.map((entry): [Saved, number] => {
      const overhead = entryBytes ? entryBytes + (entry.ttlMs ? TTL_BYTES : 0) : OLD_ENTRY_BYTES;
      return [entry, Buffer.byteLength(entry.key) + entry.value.length + overhead];
    });
    for (const part of parts) {
      const bytes = await measure(part, ageMs);
      if (part.isLast) sizes.push([part, bytes]);
    }
    const counts = sizes.map(async ([saved, bytes], at) => {
      if (bytes === 0 || (saved.ttlMs ?? Infinity) <= ageMs) return;
      const key = nameOf(saved);
      const old = await cluster?.write(unitOf(['MEMORY', 'USAGE', key]), databaseOf(saved), key);
      if (typeof old !== 'number') added.entries += 1;
      else if (ifAbsent) return;
      else added.bytes -= old;
      added.bytes += bytes;
      if (bytes > keyBytesMax) added.oversized.add(first + at);
    });
    await Promise.all(counts);
  }
  // A restore begins by deleting these.
  const copies = (await abandonedCopies(destination).catch(unlessFailed)) ?? [];
  const bytes = copies.reduce((sum, copy) => sum + copy.bytes, free.bytes);
  const shortage = shortageOf(added, { bytes, entries: free.entries + copies.length });
  return { shortage, oversized: added.oversized };
}

/** Returns a function that takes all parts in order, and returns a key's size at its last one. */
async function collectionMeter(): Promise<(part: BackupPart, ageMs: number) => Promise<number>> {
  const dryRun = await openDryRun();
  const samples = new Map<string, { count: number; fileBytes: number; bytes: number }>();
  let writer: PartWriter | undefined;
  return async (part, ageMs) => {
    if (part.type === 'function' || (!writer && (part.ttlMs ?? Infinity) <= ageMs)) return 0;
    const fileBytes = partBytes(part) + 1;
    const kind = `${part.type} ${Math.clz32(fileBytes)}`;
    const sample = samples.get(kind) ?? { count: 0, fileBytes: 0, bytes: 0 };
    const isSmall = writer === undefined && part.isLast;
    if (isSmall && ++sample.count > MEASURED_MIN && sample.count % SAMPLE_EVERY > 0) {
      return Math.round((fileBytes * sample.bytes) / sample.fileBytes);
    }
    writer ??= new PartWriter(dryRun, { ...part, tags: [] }, ageMs, {});
    await writer.write(part);
    if (!part.isLast) return 0;
    writer = undefined;
    const bytes = dryRun.unfinishedBytes;
    dryRun.finish(part.database, nameOf(part));
    if (isSmall) {
      sample.fileBytes += fileBytes;
      sample.bytes += bytes;
      samples.set(kind, sample);
    }
    return bytes;
  };
}

function shortageOf(added: Room, free: Room): string | undefined {
  if (added.bytes <= free.bytes && added.entries <= free.entries) return undefined;
  const need =
    added.bytes > free.bytes
      ? `about ${sizeText(added.bytes)}, and cache.max_bytes leaves ${sizeText(free.bytes)}`
      : `${quantity(added.entries, 'key')}, and cache.capacity leaves ${free.entries}`;
  return `the backup will not fit: it adds ${need}`;
}

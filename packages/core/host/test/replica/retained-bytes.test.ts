// The in-memory log must use no more than its limit counts, so an entry must not pin a larger
// shared buffer. Builds small entries by each of the three paths into the log, among unrelated
// allocations, and then sums the distinct buffers that they reference.
import {
  type EntryPayload,
  FORMAT_VERSION,
  initialSettings,
  keySpanOf,
  openPolicy,
} from '@cashe/codec';
import { ENTRY_OVERHEAD_BYTES, type Entry } from '@cashe/raft';
import { createStore, encodeEntry } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import {
  configurationCodec,
  decodeFrame,
  encodeFrame,
} from '../../../../server/test/support/encodings.js';
import { SteppedDisk } from '../../../wal/test/support/memory-disk.js';
import {
  append,
  hardState,
  marker,
  openTestWal,
  records,
  testEnvironment,
} from '../../../wal/test/support/wal.js';
import { bootReplica } from '../../src/replica/boot.js';

const COUNT = 300;

function smallEntry(at: number): Uint8Array {
  const header: EntryPayload['header'] = {
    formatVersion: FORMAT_VERSION,
    clusterTimeMs: at,
    restartLeases: false,
    envelopes: [],
    recencyHints: [`key${at}`].map(keySpanOf),
    digest: undefined,
    control: undefined,
  };
  const data = encodeEntry({ header, batches: [] });
  // Stands in for the responses, frames and names that fill the rest of Node's buffer pool.
  Buffer.from('x'.repeat(2000));
  return data;
}

function entriesOfLeader(): Entry[] {
  return Array.from({ length: COUNT }, (_, at) => {
    return { index: at + 1, term: 1, kind: 'normal', data: smallEntry(at) };
  });
}

/** One entry per message, in the kind of buffer that gRPC delivers. */
function entriesOfFollower(): Entry[] {
  return entriesOfLeader().flatMap((entry) => {
    const frame = encodeFrame([
      {
        group: 0,
        message: {
          kind: 'appendEntriesRequest',
          from: 1,
          to: 2,
          term: 1,
          prevLogIndex: entry.index - 1,
          prevLogTerm: 1,
          leaderCommit: 0,
          clusterTime: 0,
          entries: [entry],
        },
      },
    ]);
    const { messages } = decodeFrame(Buffer.concat(frame));
    return messages.flatMap(({ message }) => ('entries' in message ? message.entries : []));
  });
}

async function entriesOfBoot(): Promise<readonly Entry[]> {
  const wal = await openTestWal(new SteppedDisk().root, { segmentBytes: 1 << 21 });
  await append(wal, records(0, { hardState: hardState(1), snapshot: marker(0, '') }));
  for (const entry of entriesOfLeader()) await append(wal, records(0, { entries: [entry] }));
  const log = wal.groupLog(0);
  if (log === undefined) throw new Error('the log is empty');
  const settings = initialSettings;
  const { restored } = await bootReplica(log, {
    wal,
    snapshots: { open: () => undefined },
    scheduler: testEnvironment().scheduler,
    configurationCodec,
    tailBytesMax: 1 << 20,
    readBytesMax: 1 << 20,
    newStore: (groupId) =>
      createStore({ groupId, groupCount: 1, hashSeed: 1, settings, nodes: [], access: openPolicy }),
    onApplied: undefined,
  });
  return restored.entries;
}

describe('small entries retain no more memory than the log limit counts', () => {
  it.each([
    ['proposed here', entriesOfLeader],
    ['received from a leader', entriesOfFollower],
    ['read back at boot', entriesOfBoot],
  ])('%s', async (_way, make) => {
    const entries = await make();
    expect(entries).toHaveLength(COUNT);
    const buffers = new Set(entries.map(({ data }) => data.buffer));
    let retained = 0;
    for (const { byteLength } of buffers) retained += byteLength;
    let counted = 0;
    for (const { data } of entries) counted += data.length + ENTRY_OVERHEAD_BYTES;
    expect(retained).toBeLessThanOrEqual(counted);
  });
});

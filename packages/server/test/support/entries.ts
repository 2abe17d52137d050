import { type EntryPayload, OpsEncoder, opFor } from '@cashe/codec';
import { encodeEntry } from '@cashe/store';

/** The data of a normal entry that sets `key` to a value of this size. */
export function settingEntry(valueBytes: number): Uint8Array {
  const ops = new OpsEncoder(valueBytes + 1024);
  ops.add(opFor.set('key', new Uint8Array(valueBytes).fill(1)));
  const envelope = {
    session: 1,
    sequence: 1,
    firstOutstanding: 1,
    crc: 0,
    principal: 'client/one',
    opCount: 1,
    rejections: [],
  };
  const header: EntryPayload['header'] = {
    formatVersion: 1,
    clusterTimeMs: 0,
    restartLeases: false,
    envelopes: [envelope],
    recencyHints: [],
    digest: undefined,
    control: undefined,
  };
  return encodeEntry({ header, batches: [ops.finish(new Uint8Array(8))] });
}

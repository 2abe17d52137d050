// What the generated codecs do beyond producing the same bytes as those of @cashe/proto.
import { decodeClearRange, decodeScanPage, ownedBytes } from '@cashe/codec';
import { ScanResponse } from '@cashe/proto/messages';
import { expect, it } from '@jest/globals';

const decodedKeys = (keys) =>
  decodeScanPage(ScanResponse.encode(ScanResponse.create({ keys })).finish()).keys;

it('gives only a collection a `type` property, which the SDK passes on to its callers', () => {
  const keys = decodedKeys([{ key: 'a' }, { key: 'b', type: 'hash' }]);
  expect(keys.map((key) => 'type' in key)).toEqual([false, true]);
});

it('does not hand the shared empty buffer to an owner', () => {
  const [{ value }] = decodedKeys([{ key: 'a' }]);
  expect(ownedBytes(value).buffer).not.toBe(value.buffer);
});

it('ignores integers that are not packed, as replicas of earlier releases do', () => {
  expect(decodeClearRange(Uint8Array.of(0x10, 7, 0x12, 1, 8)).before).toEqual([8]);
});

import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { StringDraft } from '../../src/evaluate/string-draft.js';

const place = fc.oneof(fc.nat(5000), fc.constantFrom(0, 1023, 1024, 1025, 2048));
const step = fc.record({ offset: place, length: place, isRewind: fc.boolean(), read: place });

it('reads like a string that was patched and rewound as a whole', () => {
  const property = fc.property(place, fc.array(step), (length, steps) => {
    const versions = ['base'.repeat(length).slice(0, length)];
    const draft = new StringDraft(versions[0]);
    for (const [number, { offset, length, isRewind, read }] of steps.entries()) {
      if (isRewind) {
        versions.length = 1 + (offset % versions.length);
        draft.rewind(versions.length - 1);
      } else {
        const [old, text] = [versions.at(-1), `${number}-`.repeat(length).slice(0, length)];
        versions.push(
          old.slice(0, offset).padEnd(offset, '\0') + text + old.slice(offset + length),
        );
        draft.patch(offset, text);
      }
      const now = versions.at(-1);
      expect([draft.length, draft.slice(0, 20_000)]).toEqual([now.length, now]);
      expect(draft.slice(read, read + length)).toBe(now.slice(read, read + length));
      if (read < now.length) expect(draft.charCodeAt(read)).toBe(now.charCodeAt(read));
    }
  });
  fc.assert(property, { numRuns: 200 });
});

it('reads only the block that it changes', () => {
  const reads: number[][] = [];
  const slice = (start: number, end: number) => {
    reads.push([start, end]);
    return 'x'.repeat(end - start);
  };
  new StringDraft({ length: 2 ** 26, slice, charCodeAt: () => 120 }).patch(5000, 'y');
  expect(reads).toEqual([
    [5000, 5001],
    [4096, 5120],
  ]);
});

// Applied entries must be freed even if the queue never becomes empty. V8 counts the live objects.
import { queryObjects } from 'node:v8';
import type { Entry } from '@cashe/raft';
import { expect, it } from '@jest/globals';
import { CommittedEntries } from '../../src/writes/committed-entries.js';

class Data extends Uint8Array {}

it('applied entries are freed while later ones are still queued', () => {
  const committed = new CommittedEntries();
  const add = (index: number): void => {
    const entry: Entry = { index, term: 1, kind: 'normal', data: new Data(10) };
    committed.add([entry]);
  };
  const applied: number[] = [];
  add(1);
  for (let index = 2; index <= 100; index++) {
    add(index);
    committed.apply(
      1,
      () => true,
      (entry) => applied.push(entry.index),
    );
  }
  expect(applied).toEqual(Array.from({ length: 99 }, (_, at) => at + 1));
  expect(committed.hasSome).toBe(true);
  expect(queryObjects(Data)).toBeLessThan(10);
});

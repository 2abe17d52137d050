/** The calls of data.proto share one handler, so these seeds cover each kind of field once. */
import { Buffer } from 'node:buffer';
import {
  ListsService,
  SortedSetsAddRequest,
  SortedSetsService,
  StreamsRangeRequest,
  StreamsService,
} from '@cashe/proto/data';
import { key as prefix, value } from './op-seeds.js';
import { type MethodSeed, seedsOf } from './service-seeds.js';

export function dataSeeds(): readonly MethodSeed[] {
  const key = `${prefix}/data`;
  const members = [{ member: Buffer.from(value), score: 1.5 }];
  return seedsOf(
    { add: SortedSetsService.add, trim: ListsService.trim, range: StreamsService.range },
    {
      add: SortedSetsAddRequest.create({ key, members, ifGreater: true }),
      trim: { key, start: 1, stop: -1, database: 1 },
      range: StreamsRangeRequest.create({ key, maxId: '9-0', pageToken: '1-0', database: 2 }),
    },
  );
}

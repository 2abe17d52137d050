import { withStalePeriod } from '@cashe/codec/api';
import { BackupResponse } from '@cashe/proto';
import { expect, it } from '@jest/globals';
import { RdbExport } from '../src/rdb-export.js';

const discarding = {
  bytes: 0,
  append: async () => {},
  overwrite: async () => {},
  truncate: async () => {},
  read: async () => 0,
};

it('reports the loss of tags, but not that of a stale period', async () => {
  const entries = Object.entries({ plain: [], tagged: ['row:1'] }).map(([key, tags]) => ({
    key,
    value: Buffer.from('value'),
    tags: { names: [...withStalePeriod(tags, 60_000)] },
  }));
  const message = BackupResponse.fromPartial({ part: { $case: 'entries', value: { entries } } });
  const file = new RdbExport(discarding, 'redis-5', (database, key) => `${key} in ${database}`);
  await file.add(BackupResponse.encode(message).finish());
  expect(file.losses()).toEqual([
    '1 exported without their tags, which Redis does not have',
    '  tagged in 0',
  ]);
});

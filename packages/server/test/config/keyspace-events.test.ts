import { expect, it } from '@jest/globals';
import { settingOption } from '../../src/config/setting-option.js';

const { schema, format } = settingOption('notifyKeyspaceEvents');

it.each([
  ['KEA', 'AKE'],
  ['Ex', 'xE'],
  ['none', 'none'],
  ['', 'none'],
  [258, 'xE'],
])('cache.notify_keyspace_events accepts %j', (given, shown) => {
  expect(format?.(schema.parse(given))).toBe(shown);
});

it('cache.notify_keyspace_events names the letters that it allows', () => {
  expect(schema.safeParse('KEq').error?.issues[0]?.message).toMatch(/letters from AKEg/);
});

import { parseRedisUrl } from '@cashe/migration';
import { cashe } from '../../support/command.js';

it('reads the parts of a URL', () => {
  expect(parseRedisUrl('rediss://me:p%40ss@[::1]:7000/3', 'other')).toEqual({
    host: '::1',
    port: 7000,
    isTls: true,
    user: 'me',
    password: 'p@ss',
    database: 3,
  });
  expect(parseRedisUrl('redis://host/', 'other')).toMatchObject({
    port: 6379,
    password: 'other',
    database: undefined,
  });
});

it.each([
  'hunter2',
  'http://:hunter2@host',
  'redis://hunter2/x@host',
  'redis://hunter2#@host',
  'redis://:hunter2%@host',
  'redis://host?password=hunter2',
])('rejects %s without printing it', async (url) => {
  expect(() => parseRedisUrl(url)).toThrow(/must be a URL/);
  const { code, text } = await cashe(['import', url]);
  expect([code, text.includes('hunter2')]).toEqual([2, false]);
});

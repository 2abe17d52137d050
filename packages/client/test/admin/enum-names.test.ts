import { deepStrictEqual } from 'node:assert';
import { inspect } from 'node:util';
import * as enums from '../../src/admin/gen/messages.js';
import { messageSchemas } from '../../src/admin/gen/schema.js';
import { MessageCodec } from '../../src/admin/message-codec.js';
import * as sdk from '../../src/index.js';

const codec = new MessageCodec(messageSchemas);
const echo = (type, message) => codec.decode(type, codec.encode(type, message));

it('names the value of every enum field, and accepts that name', () => {
  const seen = [];
  for (const [type, fields] of Object.entries(messageSchemas)) {
    for (const { name } of fields.filter(({ kind }) => kind === 'enum')) {
      const given = echo(type, { [name]: 2 })[`${name}Name`];
      expect(echo(type, { [name]: given })[name]).toBe(2);
      seen.push(given);
    }
  }
  expect(seen).toEqual(expect.arrayContaining(['pre-candidate', 'learner', 'noeviction', 'warn']));
  expect(sdk).toMatchObject(enums);
});

it('shows the names, but compares, copies and sends a response as before', () => {
  const grant = echo('AccessGrant', { verb: 'WRITE' });
  const plain = JSON.parse(JSON.stringify(grant));
  expect([plain.verb, grant.verbName, 'verbName' in plain]).toEqual([2, 'write', false]);
  deepStrictEqual(grant, { ...grant });
  expect(echo('AccessGrant', grant)).toEqual(plain);
  expect(inspect([grant])).toMatch(/verb: 2,\s+verbName: 'write'/);
  grant.verb = enums.Verb.READ;
  expect(grant.verbName).toBe('read');
});

it('has no name for a value of a newer server, and lists the names for an unknown one', () => {
  expect(echo('SettingsChanges', { eviction: 99 }).evictionName).toBeUndefined();
  expect(echo('SettingsChanges', { eviction: 'VOLATILE_LRU' }).evictionName).toBe('volatile-lru');
  expect(() => echo('SettingsChanges', { eviction: 'lfu' })).toThrow(
    'SettingsChanges.eviction must be one of lru, noeviction, volatile-lru',
  );
  expect(() => echo('BackupRequest', { group: '1' })).toThrow('must be an integer');
});

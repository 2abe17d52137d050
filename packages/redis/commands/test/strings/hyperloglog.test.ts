// What the comparison with Redis cannot see: damaged values, accuracy and the size of the log.
import { errorTextOf } from '@cashe/codec';
import fc from 'fast-check';
import { logged, numbered } from '../collections/support.js';
import { errorWith } from '../support/expectations.js';
import { ModelServer } from '../support/model-server.js';

const header = (encoding: string, cache = '\0\0\0\0\0\0\0\x80') => `HYLL${encoding}\0\0\0${cache}`;

it('estimates a large count within two percent, and logs only changed bytes', () => {
  const server = new ModelServer();
  for (const batch of 'abcd') server.run('pfadd', 'h', ...numbered(batch, 10_000));
  expect(Math.abs(server.run('pfcount', 'h') / 40_000 - 1)).toBeLessThan(0.02);
  const sizes = numbered('new', 30).map((element) => logged(server, 'pfadd', 'h', element).bytes);
  expect(Math.max(...sizes)).toBeGreaterThan(0);
  expect(Math.max(...sizes)).toBeLessThan(30);
});

it.each([
  ['sparse', `${header('\x01', '\x07\0\0\0\0\0\0\0')}\x7f\xff`],
  ['dense', header('\0', '\x07\0\0\0\0\0\0\0') + '\0'.repeat(12_288)],
])('uses the count that Redis cached in a %s value, until the value changes', (_, value) => {
  const server = new ModelServer();
  server.run('set', 'h', value);
  expect(server.run('pfcount', 'h')).toBe(7);
  server.run('pfadd', 'h', 'x');
  expect(server.run('pfcount', 'h')).toBe(1);
});

it.each([
  ['HYLL', 'WRONGTYPE'],
  [`${header('\0')}short`, 'WRONGTYPE'],
  [`${header('\x02')}\x7f\xff`, 'WRONGTYPE'],
  [`${header('\x01')}\x7f`, 'INVALIDOBJ'],
  [`${header('\x01')}\x7f\xfe`, 'INVALIDOBJ'],
  [`${header('\x01')}\x7f\xfe\x83`, 'INVALIDOBJ'],
])('rejects the value %j and leaves it as it is', (value, code) => {
  const server = new ModelServer();
  server.run('set', 'h', value);
  for (const name of ['pfadd', 'pfcount', 'pfmerge']) {
    expect(server.run(name, 'h', 'x')).toEqual(errorWith(code));
  }
  expect(server.run('get', 'h')).toBe(value);
});

it('counts a damaged value or rejects it as damaged', () => {
  const server = new ModelServer();
  server.run('pfadd', 'sparse', ...numbered('m', 40));
  server.run('pfadd', 'dense', ...numbered('m', 3000));
  const edits = fc.array(fc.tuple(fc.nat(120), fc.nat(255)), { maxLength: 4 });
  const property = fc.property(fc.constantFrom('sparse', 'dense'), edits, (key, changes) => {
    server.run('copy', key, 'h', 'replace');
    for (const [at, byte] of changes) server.run('setrange', 'h', at, String.fromCharCode(byte));
    for (const reply of [server.run('pfadd', 'h', 'x'), server.run('pfcount', 'h')]) {
      expect(errorTextOf(reply) ?? 'none').toMatch(/^(none|WRONGTYPE|INVALIDOBJ)/);
    }
  });
  fc.assert(property, { numRuns: 200 });
});

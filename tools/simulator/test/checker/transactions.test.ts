import { expect, it } from '@jest/globals';
import { checkTransactions } from '../../src/checker/transactions.js';

/** All calls overlap unless they specify times. A value is the name of its writer. */
function call(id, writes, reads = {}, more = {}) {
  const usual = {
    calledAt: 1,
    returnedAt: 100,
    outcome: 'committed',
    isTransaction: writes !== '',
  };
  return { id, writes: [...writes], reads: new Map(Object.entries(reads)), ...usual, ...more };
}

function check(calls, a, b) {
  const versions = (writers) =>
    [undefined, ...writers].map((writer, at) => ({
      value: writer ?? null,
      writer,
      hasTtl: false,
      at: at && 50,
    }));
  return checkTransactions(
    calls,
    new Map([
      ['a', versions(a)],
      ['b', versions(b)],
    ]),
  );
}

it('accepts a serial history with reads between its transactions', () => {
  const calls = [
    call('T', 'ab', { a: null }),
    call('U', 'ab', { b: 'T' }),
    call('R', '', { a: 'T', b: 'T' }),
  ];
  expect(
    check([...calls, call('V', 'ab', {}, { outcome: 'unknown' })], 'TU', 'TU'),
  ).toBeUndefined();
});

it.each([
  ['half a transaction', [call('T', 'ab', {}, { outcome: 'unknown' })], 'T', '', /this often/],
  ['a repeated one', [call('T', 'ab')], 'TT', 'TT', /this often/],
  [
    'a failed one that wrote',
    [call('T', 'ab', {}, { outcome: 'notCommitted' })],
    'T',
    'T',
    /this often/,
  ],
  [
    'a wrong copy',
    [call('T', 'a', {}, { stored: { key: 'a', value: 'U T' } })],
    'T',
    '',
    /stored T instead of U T/,
  ],
  ['two orders', [call('T', 'ab'), call('U', 'ab')], 'TU', 'UT', /no serial order/],
  [
    'a reordered pipeline',
    [call('T', 'a'), call('U', 'a', {}, { follows: 'T' })],
    'UT',
    '',
    /no serial order/,
  ],
  [
    'write skew',
    [call('T', 'a', { b: null }), call('U', 'b', { a: null })],
    'T',
    'U',
    /no serial order/,
  ],
  ['a lost update', [call('T', 'a'), call('U', 'a', { a: null })], 'TU', '', /read a as null/],
  [
    'a read of half',
    [call('T', 'ab'), call('R', '', { a: 'T', b: null })],
    'T',
    'T',
    /saw half of T/,
  ],
  [
    'a stale read',
    [call('T', 'a', {}, { returnedAt: 2 }), call('R', '', { a: null }, { calledAt: 3 })],
    'T',
    '',
    /no serial order/,
  ],
])('finds %s', (_, calls, a, b, message) => {
  expect(check(calls, a, b)).toMatch(message);
});

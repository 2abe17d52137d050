import { unitOf } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import {
  decodeCall,
  decoded,
  decodeVote,
  encodeCall,
  encodeVote,
} from '../../src/transactions/messages.js';

const id = { term: 2, number: 7 };
const units = [unitOf(['SET', 'k\xff', 'v'])];
const request = { database: 1, protocol: 3, units, scripts: [], suppliesScripts: false };
const origin = { principal: 'client/é', address: '' };
const prepare = {
  kind: 'prepare',
  id,
  parts: [{ positions: [3], isPipelined: true, consumers: [3], origin, request }],
  cuts: [id],
};
const result = {
  replies: ['+OK\r\n'],
  missingScripts: [],
  slots: [5],
  hasWritten: true,
  hasTaken: true,
  errorUnlessTaken: 'OOM',
};
const vote = { slots: [1024, 1], results: [result] };

it('decodes the messages of two-phase commit as they were sent', () => {
  const others = [
    { kind: 'finish', id, committed: [0, 2] },
    { kind: 'inquire', id, group: 1 },
  ];
  for (const call of [prepare, ...others]) expect(decodeCall(encodeCall(call))).toEqual(call);
  expect(decodeVote(encodeVote(vote))).toEqual(vote);
  expect(decoded(['finish', [1, 1], [2, 2]], decodeCall)).toBeUndefined();
});

it('throws nothing but a CodecError if any part of a message is replaced', () => {
  const replaced = (tree, [step, ...rest], value) => {
    if (step === undefined || !Array.isArray(tree) || tree.length === 0) return value;
    return tree.with(step % tree.length, replaced(tree[step % tree.length], rest, value));
  };
  const value = fc.oneof(fc.integer(), fc.string(), fc.constant(null), fc.array(fc.integer()));
  const property = fc.property(fc.array(fc.nat(), { maxLength: 4 }), value, (path, other) => {
    expect(() => decoded(replaced(encodeCall(prepare), path, other), decodeCall)).not.toThrow();
    expect(() => decoded(replaced(encodeVote(vote), path, other), decodeVote)).not.toThrow();
  });
  fc.assert(property, { numRuns: 300 });
});

it('has a shorter form for the usual results', () => {
  const usual = { replies: ['+OK\r\n'], missingScripts: [], errorUnlessTaken: '' };
  const results = [
    { ...usual, slots: [1023], hasWritten: true, hasTaken: false },
    { ...usual, slots: [1024], hasWritten: false, hasTaken: true },
    { ...usual, slots: [0, 7], hasWritten: true, hasTaken: true },
    { ...usual, slots: [0], hasWritten: true, hasTaken: false, errorUnlessTaken: 'OOM' },
  ];
  const encoded = encodeVote({ results, slots: [] });
  expect(encoded[1].map((one) => typeof one)).toEqual(['string', 'string', 'object', 'object']);
  expect(decodeVote(encoded).results).toEqual(results);
});

import { encodeCommandRequest, unitOf } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { argumentCount } from '../../src/writes/argument-count.js';

it('counts the arguments of decoded, encoded and truncated requests', () => {
  const commands = ['INCR a', 'MSET b 1 c 2'].map((command) => command.split(' '));
  const multi = { commands, isTransaction: true, watches: [] };
  const units = [unitOf(['SET', 'k', 'v'.repeat(300)]), multi];
  const request = { database: 3, protocol: 3, units, scripts: ['return 1'] };
  const bytes = encodeCommandRequest(request);
  const op = { kind: 'execute', bytes, valueStart: 0, valueEnd: bytes.length };
  const ops = [{ ...op, request }, op, { ...op, valueEnd: 100 }, undefined];
  expect(ops.map((one) => argumentCount({ ops: [one] }))).toEqual([10, 10, 0, 0]);
});

import {
  binaryOf,
  binaryOfText,
  bytesOfBinary,
  CodecError,
  databaseOfStored,
  decodeCommandRequest,
  decodeCommandResult,
  decodeEffects,
  decodeReply,
  EffectKind,
  encodeCommandRequest,
  encodeCommandResult,
  encodeEffectList,
  encodeReply,
  errorReply,
  keyOfStored,
  mapReply,
  NewEffect,
  NULL_ARRAY,
  parseReply,
  REPLY_DEPTH_MAX,
  RoutingKeys,
  setReply,
  slotOfBinary,
  slotOfKey,
  statusReply,
  storedKeyOf,
  textOfBinary,
  unitOf,
} from '@cashe/codec';
import { CommandRequest, CommandResult, EffectList } from '@cashe/proto';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { encodeEffect } from '../support/encode-effect.js';

function check(property, numRuns = 100): void {
  void fc.assert(property, { seed: 1, numRuns });
}
const buffer = (binary) => Buffer.from(binary, 'latin1');
const few = (item, minLength = 0) => fc.array(item, { minLength, maxLength: 3 });

const short = fc.uint8Array({ maxLength: 8 }).map((bytes) => Buffer.from(bytes).toString('latin1'));
// Repetition reaches the lengths that need a second length byte, and the native conversions.
const binary = fc.oneof(
  short,
  short.map((text) => text.repeat(40)),
);
const args = few(binary, 1);
const plainRequests = fc.record({
  database: fc.nat(15),
  protocol: fc.constantFrom(2, 3),
  units: few(
    fc.oneof(
      args.map(unitOf),
      fc.record({ commands: few(args), isTransaction: fc.constant(true), watches: few(binary) }),
    ),
  ),
  scripts: few(binary),
  suppliesScripts: fc.boolean(),
});
const requests = fc.oneof(
  plainRequests,
  plainRequests.map((request) => ({ ...request, writer: 2 ** 47 })),
);
const results = fc.record({ replies: few(binary), missingScripts: few(binary) });
const effects = few(
  fc.record({
    kind: fc.constantFrom(EffectKind.PUT, EffectKind.EXPIRE, EffectKind.PUT_ELEMENT),
    key: binary.map((key) => storedKeyOf(0, key)),
    argument: binary,
    value: binary,
    first: fc.maxSafeNat(),
    second: fc.nat(300),
  }),
);
const line = short.map((text) => text.replace(/[\r\n]/g, ''));
const { reply: replies } = fc.letrec((tie) => ({
  reply: fc.oneof(
    { maxDepth: 3 },
    fc.oneof(binary, fc.constant(null), fc.boolean(), fc.maxSafeInteger()),
    fc.bigInt(2n ** 53n, 2n ** 63n - 1n),
    fc.record({ kind: fc.constantFrom('status', 'error', 'double', 'bigNumber'), text: line }),
    binary.map((text) => ({ kind: 'verbatim', text: `txt:${text}` })),
    few(tie('reply')),
    few(fc.tuple(binary, tie('reply'))).map((pairs) => mapReply(pairs.flat(1))),
    fc.record({ kind: fc.constantFrom('set', 'push'), items: few(tie('reply')) }),
  ),
}));

function newEffect({ kind, key, argument, value, first, second }) {
  return new NewEffect(kind, key, argument, value, first, second);
}

function encodeEffects(list) {
  return binaryOf(encodeEffectList(list.map(newEffect)));
}

describe('binary strings', () => {
  it('hold bytes and UTF-8 text', () => {
    check(
      fc.property(binary, fc.string({ unit: 'grapheme' }), (bytes, text) => {
        expect(Buffer.from(bytesOfBinary(bytes))).toEqual(buffer(bytes));
        expect(binaryOf(buffer(`<${bytes}>`), 1, bytes.length + 1)).toBe(bytes);
        expect(buffer(binaryOfText(text))).toEqual(Buffer.from(text));
        expect(textOfBinary(binaryOfText(text))).toBe(text);
      }),
    );
    expect(textOfBinary('\xc3')).toBeUndefined();
  });
});

describe('requests and results', () => {
  it('encode like generated code and round-trip', () => {
    check(
      fc.property(requests, results, (request, result) => {
        const generated = CommandRequest.encode({
          ...request,
          writer: request.writer ?? 0,
          resp3: request.protocol === 3,
          scripts: request.scripts.map(buffer),
          units: request.units.map(({ commands, isTransaction, watches }) => ({
            commands: commands.map((command) => ({ args: command.map(buffer) })),
            transaction: isTransaction,
            watches: watches.map(buffer),
          })),
        }).finish();
        expect(binaryOf(encodeCommandRequest(request))).toBe(binaryOf(generated));
        expect(decodeCommandRequest(generated)).toEqual(request);
        const encoded = CommandResult.encode({
          replies: result.replies.map(buffer),
          missingScripts: result.missingScripts.map(buffer),
        }).finish();
        expect(encodeCommandResult(result)).toBe(binaryOf(encoded));
        expect(decodeCommandResult(encoded)).toEqual(result);
      }),
    );
  });

  it.each([
    ['database 16', { database: 16 }],
    ['a command without a name', { units: [{ commands: [{ args: [] }] }] }],
    ['a unit without a command', { units: [{}] }],
    [
      'a watch outside a transaction',
      { units: [{ commands: [{ args: [buffer('a')] }], watches: [buffer('w')] }] },
    ],
  ])('reject %s', (_name, request) => {
    const encoded = CommandRequest.encode(CommandRequest.fromPartial(request)).finish();
    expect(() => decodeCommandRequest(encoded)).toThrow(CodecError);
  });
});

describe('effects', () => {
  it('encode like generated code and round-trip', () => {
    check(
      fc.property(effects, (list) => {
        const generated = list.map(({ key, argument, value, ...numbers }) => ({
          ...numbers,
          key: buffer(key),
          argument: buffer(argument),
          value: buffer(value),
        }));
        expect(encodeEffects(list)).toBe(
          binaryOf(EffectList.encode({ effects: generated }).finish()),
        );
        const written = list.map(newEffect);
        const decoded = [...decodeEffects(encodeEffectList(written)), ...written].map((effect) => ({
          kind: effect.kind,
          key: binaryOf(effect.bytes, effect.keyStart, effect.keyEnd),
          argument: binaryOf(effect.bytes, effect.argumentStart, effect.argumentEnd),
          value: binaryOf(effect.bytes, effect.valueStart, effect.valueEnd),
          first: effect.first,
          second: effect.second,
        }));
        expect(decoded).toEqual([...list, ...list]);
      }),
    );
  });

  it.each([
    ['an unknown kind', [99, 'k', '', '', 0, 0]],
    ['an empty key', [EffectKind.PUT, '', '', '', 0, 0]],
    ['a key that is too long', [EffectKind.PUT, 'k'.repeat(16_387), '', '', 0, 0]],
    ['a collection of the type string', [EffectKind.CREATE, 'k', '', '', 0, 0]],
    ['a copy without a target', [EffectKind.COPY, 'k', '', '', 0, 0]],
    ['a reversed range', [EffectKind.DELETE_ELEMENTS, 'k', '', '', 2, 1]],
    ['a key that is not UTF-8', [EffectKind.PUT, '\xf0', '', '', 0, 0]],
    ['a copy to database 16', [EffectKind.COPY, 'k', '\xff\x10k', '', 0, 0]],
    ['a patch beyond the largest value', [EffectKind.PATCH, 'k', '', 'v', 64 * 1024 * 1024, 0]],
    ['a TTL beyond the safe integers', [EffectKind.PUT, 'k', '', '', 2 ** 53, 0]],
    ['an empty tag', [EffectKind.TAG, 'k', '', '\n\0', 0, 0]],
    ['a repeated tag', [EffectKind.TAG, 'k', '', '\n\x01a\n\x01a', 0, 0]],
    ['a flush of database 16', [EffectKind.FLUSH, '', '', '', 16, 0]],
  ])('reject %s', (_name, fields) => {
    expect(() => decodeEffects(buffer(encodeEffect(...fields)))).toThrow(CodecError);
    expect(() => encodeEffectList([new NewEffect(...fields)])).toThrow(CodecError);
  });
});

describe('replies', () => {
  it('round-trip in RESP3, and are incomplete when cut short', () => {
    check(
      fc.property(replies, fc.nat(), (reply, cut) => {
        const encoded = encodeReply(reply, 3);
        expect(parseReply(`:1\r\n${encoded}+`, 4)).toEqual({ reply, end: encoded.length + 4 });
        expect(parseReply(encoded.slice(0, cut % encoded.length))).toBeUndefined();
        const old = encodeReply(reply, 2);
        expect(encodeReply(decodeReply(old), 2)).toBe(old);
      }),
      300,
    );
  });

  it.each([
    [null, '$-1\r\n', '_\r\n'],
    [NULL_ARRAY, '*-1\r\n', '_\r\n'],
    [true, ':1\r\n', '#t\r\n'],
    [{ kind: 'double', text: '1.5' }, '$3\r\n1.5\r\n', ',1.5\r\n'],
    [{ kind: 'verbatim', text: 'txt:a' }, '$1\r\na\r\n', '=5\r\ntxt:a\r\n'],
    [mapReply([1, 2]), '*2\r\n:1\r\n:2\r\n', '%1\r\n:1\r\n:2\r\n'],
    [setReply([1]), '*1\r\n:1\r\n', '~1\r\n:1\r\n'],
  ])('encode %j for each protocol', (reply, resp2, resp3) => {
    expect([encodeReply(reply, 2), encodeReply(reply, 3)]).toEqual([resp2, resp3]);
  });

  it('keep line breaks out of statuses and errors', () => {
    expect(encodeReply(errorReply('ERR a\r\n+OK'), 2)).toBe('-ERR a  +OK\r\n');
    expect(encodeReply(statusReply('a\nb'), 3)).toBe('+a b\r\n');
  });

  it('limit nesting', () => {
    const nested = (depth) => `${'*1\r\n'.repeat(depth)}:1\r\n`;
    expect(parseReply(nested(REPLY_DEPTH_MAX))).toBeDefined();
    expect(() => parseReply(nested(REPLY_DEPTH_MAX + 1))).toThrow(CodecError);
  });
});

describe('damaged input', () => {
  it.each([
    [
      'requests',
      requests.map((request) => binaryOf(encodeCommandRequest(request))),
      (text) => decodeCommandRequest(buffer(text)),
    ],
    ['results', results.map(encodeCommandResult), (text) => decodeCommandResult(buffer(text))],
    ['effects', effects.map(encodeEffects), (text) => decodeEffects(buffer(text))],
    ['replies', replies.map((reply) => encodeReply(reply, 3)), decodeReply],
  ])('makes the decoder of %s throw only CodecError', (_name, encoded, decode) => {
    const edits = fc.array(fc.tuple(fc.nat(), fc.nat(3), short), { minLength: 10, maxLength: 10 });
    let rejected = 0;
    check(
      fc.property(encoded, edits, (valid, splices) => {
        for (const [position, removed, inserted] of splices) {
          const at = position % (valid.length + 1);
          try {
            decode(valid.slice(0, at) + inserted + valid.slice(at + removed));
          } catch (error) {
            if (!(error instanceof CodecError)) throw error;
            rejected++;
          }
        }
      }),
    );
    expect(rejected).toBeGreaterThan(300);
  });
});

describe('stored keys', () => {
  it('keep their database and key, and are routed to one slot in every database', () => {
    const routing = new RoutingKeys();
    const keys = fc.oneof(
      binary,
      fc.constantFrom('', 'plain', 'a{tag}b', '\xff{tag}', '\xff\x01k'),
    );
    check(
      fc.property(fc.nat(15), keys, (database, key) => {
        const stored = storedKeyOf(database, key);
        expect([databaseOfStored(stored), keyOfStored(stored)]).toEqual([database, key]);
        expect(slotOfKey(routing.ofKey(key))).toBe(slotOfBinary(key));
      }),
    );
    expect(storedKeyOf(0, 'caf\xc3\xa9')).toBe('caf\xc3\xa9');
    expect(slotOfBinary('\xff{tag}')).toBe(slotOfKey('tag'));
  });
});

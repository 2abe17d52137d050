import { deepStrictEqual } from 'node:assert';
import { inspect } from 'node:util';
import * as enums from '@cashe/client/admin';
import { connectGrpc } from '@cashe/client/grpc';
import { CodecError } from '@cashe/codec';
import * as main from '@cashe/proto';
import * as data from '@cashe/proto/data';
import fc from 'fast-check';
import { decodeMessage, encodeMessage } from '../../src/grpc/message-codec.js';
import { MessageType } from '../../src/grpc/message-type.js';
import { checkedRequest } from '../../src/grpc/request.js';
import * as sdk from '../../src/index.js';
import { fields, methods } from './support/schema.js';

const stubs = { ...main, ...data };
const types = new Map();
const typeOf = (name) => types.get(name) ?? new MessageType(name, fields, types);
const encode = (name, message) =>
  encodeMessage(typeOf(name), checkedRequest(typeOf(name), message));
const decode = (name, bytes) => decodeMessage(typeOf(name), Buffer.from(bytes));
const echo = (name, message) => decode(name, encode(name, message));

const scalars = {
  string: fc.string({ unit: 'binary', maxLength: 3 }),
  bytes: fc.uint8Array({ maxLength: 200 }).map((bytes) => Buffer.from(bytes)),
  bool: fc.boolean(),
  double: fc.double({ noNaN: true }).map((value) => value + 0),
  uint32: fc.nat(2 ** 32 - 1),
  uint64: fc.maxSafeNat(),
  int64: fc.maxSafeInteger(),
  decimal: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }).map(String),
};

const scalarOf = ({ kind, isDecimal, isNonzero }) =>
  scalars[isDecimal ? 'decimal' : kind].filter((one) => !isNonzero || (one.length ?? one) !== 0);

function randomMessage(random, name, depth = 0) {
  const message = {};
  for (const field of fields[name]) {
    const isLeftOut = random(fc.boolean) || (field.message && depth > 2);
    const isNeeded = field.isRequired || field === fields[name].find((one) => one.isAlternative);
    if (isLeftOut && !isNeeded) continue;
    const value = () => {
      if (field.message) return randomMessage(random, field.message, depth + 1);
      if (field.names) return Number(random(fc.constantFrom, ...Object.keys(field.names)));
      return random(scalarOf, field);
    };
    if (field.oneof) message[field.oneof] = { $case: field.name, value: value() };
    else if (field.shortFor) message[field.name] = [];
    else message[field.name] = field.isRepeated ? [value(), value()] : value();
  }
  return message;
}

/** ts-proto mixes Buffers and plain arrays of bytes. */
const plain = (message) =>
  JSON.stringify(message, function (key, value) {
    if (ArrayBuffer.isView(this[key])) return [...this[key]];
    const isMessage = typeof value === 'object' && !Array.isArray(value);
    return isMessage ? Object.fromEntries(Object.entries(value).sort()) : value;
  });

it('encodes and decodes every message as the stubs do', () => {
  const agrees = (random) => {
    for (const name of Object.keys(fields)) {
      const given = randomMessage(random, name);
      const expected = stubs[name].fromPartial(given);
      const own = stubs[name].decode(Buffer.from(encode(name, given)));
      expect([name, plain(own)]).toEqual([name, plain(expected)]);
      // This adds the zeros of the internal fields, which the client does not have.
      const decoded = decode(name, stubs[name].encode(expected).finish());
      expect(Object.keys(decoded)).toEqual(expect.arrayContaining(Object.keys(given)));
      expect([name, plain(stubs[name].fromPartial(decoded))]).toEqual([name, plain(expected)]);
    }
  };
  fc.assert(fc.property(fc.gen(), agrees), { numRuns: 5, endOnFailure: true });
});

it('takes a string for bytes as UTF-8, and requires each required field', () => {
  const holds = (random) => {
    for (const [name, own] of Object.entries(fields)) {
      const given = randomMessage(random, name);
      for (const { name: field, kind, oneof, isRepeated, isRequired } of own) {
        const encodeWith = (value) => encode(name, { ...given, [oneof ?? field]: value });
        if (isRequired)
          expect(() => encodeWith(undefined)).toThrow(`${oneof ?? field} is required`);
        if (kind !== 'bytes' || oneof) continue;
        const text = `x${random(() => scalars.string)}`;
        const [ofText, ofBytes] = [text, Buffer.from(text)].map((one) =>
          isRepeated ? [one] : one,
        );
        expect(encodeWith(ofText)).toEqual(encodeWith(ofBytes));
      }
    }
  };
  fc.assert(fc.property(fc.gen(), holds), { numRuns: 3, endOnFailure: true });
});

it('rejects a stated 0 or empty value that a node would take for an absent field', () => {
  const rejecting = Object.entries(fields).flatMap(([type, own]) =>
    own.filter(({ isNonzero }) => isNonzero).map((field) => ({ type, ...field })),
  );
  expect(rejecting.map(({ type, name }) => `${type}.${name}`)).toEqual(
    expect.arrayContaining([
      'WatchRequest.key',
      'ListsPopRequest.count',
      'SetsScanRequest.pattern',
      'ListsRemoveRequest.count',
      'HashesSetRequest.ttlMs',
      'ScanRange.limit',
      'LockClaim.ttlMs',
      'MergeGroupRequest.group',
    ]),
  );
  for (const { type, name, kind } of rejecting) {
    const [problem, ...zeros] = {
      string: ['must not be empty', ''],
      bytes: ['must not be empty', '', new Uint8Array()],
      int64: ['must not be 0', 0, -0],
    }[kind] ?? ['must be an integer from 1', 0, -1];
    for (const zero of zeros) {
      expect(() => encode(type, { [name]: zero })).toThrow(`${type}.${name} ${problem}`);
    }
  }
});

it('takes a negative number where only 0 is rejected', () => {
  expect(echo('ListsRemoveRequest', { key: 'k', element: '', count: -2 }).count).toBe(-2);
});

/** An object whose fields, at any depth, are getters of its prototype, as in a class. */
function withGetters(value) {
  if (Array.isArray(value)) return value.map(withGetters);
  if (typeof value !== 'object' || ArrayBuffer.isView(value)) return value;
  const getters = Object.keys(value).map((name) => [name, { get: () => withGetters(value[name]) }]);
  return Object.create(Object.defineProperties({}, Object.fromEntries(getters)));
}

it('reads the fields that a message inherits, but none from Object.prototype', () => {
  const holds = (random) => {
    for (const name of Object.keys(fields)) {
      const given = randomMessage(random, name);
      expect([name, encode(name, withGetters(given))]).toEqual([name, encode(name, given)]);
    }
  };
  fc.assert(fc.property(fc.gen(), holds), { numRuns: 3, endOnFailure: true });
  const request = { key: 'k', value: '' };
  Object.defineProperty(Object.prototype, 'noTtl', { value: true, configurable: true });
  try {
    expect(Object.hasOwn(checkedRequest(typeOf('SetRequest'), request), 'noTtl')).toBe(false);
  } finally {
    delete Object.prototype.noTtl;
  }
});

it('requires one of the alternatives, and takes any', () => {
  const holds = (random) => {
    for (const [name, own] of Object.entries(fields)) {
      const alternatives = own.filter(({ isAlternative }) => isAlternative);
      const none = Object.fromEntries(alternatives.map((one) => [one.name, undefined]));
      for (const field of alternatives) {
        const given = { ...randomMessage(random, name), ...none };
        expect(() => encode(name, given)).toThrow(`needs ${Object.keys(none).join(' or ')}`);
        const value = field.isRepeated ? [] : random(scalarOf, field);
        expect(() => encode(name, { ...given, [field.name]: value })).not.toThrow();
      }
    }
  };
  fc.assert(fc.property(fc.gen(), holds), { numRuns: 3, endOnFailure: true });
});

it('encodes and decodes each integer of a reply as the stubs do', () => {
  const agrees = (value) => {
    const reply = { kind: { $case: 'integer', value } };
    expect(decode('Reply', main.Reply.encode(reply).finish())).toEqual(reply);
    expect(main.Reply.decode(encode('Reply', reply))).toEqual(reply);
  };
  fc.assert(fc.property(scalars.decimal, agrees));
});

it('throws only a CodecError for a malformed response', () => {
  const names = fc.constantFrom(...Object.keys(fields));
  const bytes = fc.uint8Array({ max: 40 });
  const isSafe = (name, input) => {
    try {
      return typeof decode(name, input) === 'object';
    } catch (error) {
      return error instanceof CodecError;
    }
  };
  fc.assert(fc.property(names, fc.oneof(bytes, fc.uint8Array()), isSafe), { numRuns: 3_000 });
  const count = Buffer.from('0880808080808080807f', 'hex');
  expect(() => decode('IncrementResponse', count)).toThrow('a JavaScript number cannot hold');
});

it('has every RPC of the stubs except Session', () => {
  const paths = (services) =>
    services.flatMap((service) => Object.values(service).map(({ path }) => path)).sort();
  const definitions = Object.keys(stubs).filter((name) => name.endsWith('Service'));
  const declared = paths(definitions.map((name) => stubs[name]));
  expect(paths(Object.values(methods))).toEqual(
    declared.filter((path) => path.startsWith('/cashe.v1.') && !path.endsWith('/Session')),
  );
});

it.each([
  ['SetRequest', { key: 'k', ttl: 5 }, 'SetRequest has no field "ttl"'],
  ['SetRequest', { key: 'k', ttl_ms: 5 }, 'did you mean ttlMs?'],
  ['SetRequest', { key: 'k', value: 7 }, 'SetRequest.value must be a string or a Uint8Array'],
  ['SetRequest', { key: 'k', value: '\ud800' }, 'value must be a string without unpaired'],
  ['SetRequest', { key: 'k', ttlMs: 5 }, 'SetRequest.value is required, even if it is empty'],
  ['SetRequest', undefined, 'SetRequest.key is required'],
  ['SetManyRequest', { entries: [{ key: 'k', value: undefined }] }, 'entries[0].value is required'],
  ['DeleteManyRequest', undefined, 'DeleteManyRequest needs keys or entries'],
  ['TransactionRequest', { ops: undefined }, 'needs conditions or ops or elseOps'],
  ['SetRequest', { key: 'k', isFolder: false }, 'is a ScannedKey; pass only the fields'],
  ['SetRequest', { key: 'k', isFolder: false, isValueOmitted: true }, 'scan without keysOnly'],
  ['DeleteRequest', { key: 'k', value: '', isFolder: false }, 'that you need, as in { key }'],
  ['DeleteRequest', { key: 'k', clearing: true }, 'has no field "clearing"'],
  ['TransactionRequest', { ops: [{}] }, 'ops[0].kind is required'],
  [
    'TransactionRequest',
    { ops: [{ kind: { $case: 'scan' } }] },
    'set, delete, get, touch, increment',
  ],
  ['SetRequest', { key: 1 }, 'SetRequest.key must be a string'],
  ['SetRequest', { key: '\ud800' }, 'unpaired surrogates'],
  ['SetRequest', { key: 'k', ttlMs: 1.5 }, 'ttlMs must be an integer from 1'],
  ['SetRequest', { key: 'k', ttlMs: -1 }, 'ttlMs must be an integer from 1'],
  ['SetRequest', { key: 'k', ifRevision: null }, 'ifRevision must be an integer from 0'],
  ['SetRequest', { key: 'k', ifAbsent: 'false' }, 'must be true or false'],
  ['GetRequest', 'k', 'GetRequest must be an object: { key,'],
  ['GetRequest', { key: 'k', consistency: 7 }, 'must be one of linearizable, stale'],
  ['GetManyRequest', { keys: 'k' }, 'keys must be an array'],
  ['GetManyRequest', { keys: ['k', undefined] }, 'keys[1] must be a string'],
  ['SetManyRequest', { entries: [{ tags: ['t'] }] }, 'entries[0].tags must be an object'],
  ['TransactionRequest', { ops: [{ kind: { set: {} } }] }, 'must be { $case, value }'],
  ['TransactionRequest', { ops: [{ kind: { $case: 'set' } }] }, 'kind.value must be an object'],
  ['HashesIncrementRequest', { delta: 1 }, 'a 64-bit integer in a string'],
])('rejects a %s of %j', (name, request, message) => {
  expect(() => encode(name, request)).toThrow(message);
});

it.each([
  [{ failOpen: true }, 'connectGrpc has no option "failOpen"'],
  [{ interceptors: [] }, 'The stubs of @cashe/proto take the options of grpc-js'],
  [{ channelOptions: {} }, 'the client does not use grpc-js'],
  [{ tls: { cert: 'a.crt' } }, 'must be given together'],
])('rejects the options %j', async (options, message) => {
  await expect(connectGrpc('localhost:1', options)).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
    message: expect.stringContaining(message),
  });
});

const emptyEntryOf = ({ name, isRepeated }) => [name, isRepeated ? [] : ''];

it('names the value of every enum field, and accepts that name', () => {
  const seen = [];
  for (const [type, own] of Object.entries(fields)) {
    for (const { name } of own.filter(({ isNamed }) => isNamed)) {
      const rest = Object.fromEntries(own.filter((one) => one.isRequired).map(emptyEntryOf));
      const given = echo(type, { ...rest, [name]: 2 })[`${name}Name`];
      expect(echo(type, { ...rest, [name]: given })[name]).toBe(2);
      seen.push(given);
    }
  }
  expect(seen).toEqual(expect.arrayContaining(['pre-candidate', 'learner', 'noeviction', 'warn']));
  const { connectAdmin: _, RpcError: __, ...adminEnums } = enums;
  expect(sdk).toMatchObject(adminEnums);
});

it('shows the names, but compares, copies and sends a response without them', () => {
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
  const newer = main.SettingsChanges.encode(main.SettingsChanges.create({ eviction: 99 })).finish();
  expect(decode('SettingsChanges', newer)).toMatchObject({ eviction: 99, evictionName: undefined });
  expect(echo('SettingsChanges', { eviction: 'VOLATILE_LRU' }).evictionName).toBe('volatile-lru');
  expect(() => echo('SettingsChanges', { eviction: 'lfu' })).toThrow(
    'SettingsChanges.eviction must be one of lru, noeviction, volatile-lru',
  );
  expect(() => echo('BackupRequest', { group: '1' })).toThrow('must be an integer');
});

import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import {
  binaryOfText,
  bytesOfBinary,
  CodecError,
  commonPatterns,
  decodeKeyUse,
  encodeKeyUse,
  familyOf,
  groupText,
  joinKeyGroups,
  joinKeyUse,
  KeyGroups,
  noKeyGroups,
  noKeyUse,
  slotOfKey,
  storedKeyOf,
} from '../../src/index.js';

const textOf = (...units: string[]) => fc.string({ unit: fc.constantFrom(...units), maxLength: 8 });
const familyFor = (tags: string[], known = noKeyGroups) =>
  familyOf(
    tags.map((tag) => ({ tag, database: 0 })),
    known,
  );
const learn = (calls: string[][]) =>
  calls.reduce((known, tags) => {
    const both = joinKeyGroups(known, new KeyGroups([familyFor(tags, known) ?? []]));
    const common = commonPatterns(both.patterns.flat()).map((pattern) => [pattern]);
    return joinKeyGroups(both, new KeyGroups(common));
  }, noKeyGroups);

describe('key groups', () => {
  const groups = KeyGroups.parse('a:* b, *:b*, %C3%A9*, db=3');

  it('give their keys the slot of the first pattern, and leave the others theirs', () => {
    const slots = ['a:1', 'b', 'a:b', 'x{a:1}', 'x:by', 'éa', 'bb', 'a:{x}'].map((key) =>
      groups.slotOfText(key),
    );
    expect(slots).toEqual(['a:', 'a:', 'a:', 'a:', ':b', 'é', 'bb', 'x'].map(slotOfKey));
    expect([groups.slotOf('a:1', 3), groups.slotOf('', 3)]).toEqual(['3', '3'].map(slotOfKey));
  });

  it('give a key one slot in all its forms', () => {
    const agree = (text: string, database: number) => {
      const key = binaryOfText(text);
      const stored = bytesOfBinary(`:${storedKeyOf(database, key)}:b`);
      expect(groups.slotAt(stored, 1, stored.length - 2)).toBe(groups.slotOf(key, database));
      expect(groups.slotOfText(text)).toBe(groups.slotOf(key, 0));
    };
    void fc.assert(fc.property(textOf(...'ab:{}é'), fc.nat(3), agree), { numRuns: 1000 });
  });

  it('are united where they overlap, in the slot of the earliest', () => {
    const united = KeyGroups.parse('a:1 b, c, d, d a:*');
    expect(['b', 'd', 'a:2', 'c'].map((key) => united.slotOfText(key))).toEqual(
      ['a:1', 'a:1', 'a:1', 'c'].map(slotOfKey),
    );
  });

  it.each([
    ['*', 'invalid pattern *'],
    ['a*b', 'invalid pattern a*b'],
    ['*a', 'invalid pattern'],
    ['a%g', 'invalid pattern'],
    ['db=16', 'databases are 0 to 15'],
    ['a\x1b', 'printable ASCII'],
  ])('reject %j', (text, message) => {
    expect(() => KeyGroups.parse(text)).toThrow(message);
  });

  it('reject any text cleanly, or print it in a form that means the same', () => {
    const roundTrip = (text: string) => {
      try {
        const parsed = KeyGroups.parse(text);
        return (
          JSON.stringify(KeyGroups.parse(parsed.text).groups) === JSON.stringify(parsed.groups)
        );
      } catch (error) {
        return error instanceof CodecError;
      }
    };
    void fc.assert(fc.property(textOf(...'a1*, %"', '%2A', 'db=', 'none'), roundTrip), {
      numRuns: 2000,
    });
    expect(() => KeyGroups.parse('a '.repeat(513))).toThrow('more than 512 patterns');
  });
});

describe('learning', () => {
  it.each([
    [['bull:mail:wait', 'bull:mail:17'], 'bull:*'],
    [['shop:bull:a:wait', 'shop:bull:b:wait'], 'shop:bull:*'],
    [['rq:queue:default', 'rq:queue:default:intermediate'], 'rq:*'],
    [['app_queues:default', 'app_queues:default:notify'], 'app_queues:*'],
    [
      ['celery', 'celery\x06\x163', 'celery\x06\x166'],
      'celery celery%06%16* *.reply.celery.pidbox*',
    ],
    [['app-funnel1', 'app-funnel2'], 'app-funnel*'],
    [['app:top:new', 'app:top:old'], 'app:top:*'],
    [['app:todo', 'app:done'], 'app:todo app:done'],
    [['cart:17:items', 'stock:5f3a9c01'], 'cart:* stock:*'],
    [['17:followers', '18:following'], '*:followers* *:following*'],
    [['17:tokens', '17:ts'], '*:tokens* *:ts*'],
    [['tenant:17:bull:a:wait', 'tenant:17:bull:a:id'], '*:bull:*'],
    [['17', '18'], undefined],
  ])('generalizes %j to %s', (tags, expected) => {
    const family = familyFor(tags);
    expect(family && groupText(family)).toBe(expected);
  });

  it('takes many names under one prefix for a family', () => {
    const calls = [...'abcdefgh'].map((name) => [`app:user:${name}:in`, `app:user:${name}:out`]);
    expect(learn(calls.slice(0, 2)).text).toBe('app:user:a:*, app:user:b:*');
    expect(learn(calls).text).toBe('app:user:*');
  });

  it.each([
    ['$:tokens $:ts', '*:tokens* *:ts*'],
    ['jobs host-$:working', 'jobs host-*'],
    ['jobs $:working', 'jobs *:working*'],
    ['$:queue:high $:queue:low', '*:queue:*'],
    ['user#$ users', 'users user#*'],
  ])('takes %s with many names for %s', (keys, expected) => {
    const calls = [...'abcdefgh'].map((name) => keys.replaceAll('$', name).split(' '));
    expect(learn(calls).text).toBe(expected);
  });

  it('keeps together the keys of every call', () => {
    const calls = fc.array(
      fc.array(
        textOf(...'ab:1\xff*').map((rest) => `k${rest}`),
        { minLength: 2, maxLength: 3 },
      ),
    );
    void fc.assert(
      fc.property(calls, (all) => {
        const groups = learn(all);
        for (const tags of all)
          expect(new Set(tags.map((tag) => groups.slotOf(tag, 0))).size).toBe(1);
      }),
    );
  });

  it('reads a stored record with key groups, and keeps only the commands that still fail', () => {
    const failure = 'flushdb in a script or transaction: it covers all shards';
    const others = ['an SDK before 0.6.0 has connected', 'sunion on keys without a pattern: * *'];
    const use = decodeKeyUse(JSON.stringify([7, 'a:*, job:*', 'a:*', failure, ...others]));
    expect(use).toEqual({ sinceMs: 7, failures: [failure] });
    expect(encodeKeyUse(use)).toBe(JSON.stringify([7, '', '', failure]));
    expect(joinKeyUse(use, { ...noKeyUse, failures: [failure, ...others] })).toBe(use);
  });

  it.each(['{', '7', '[0]', '[0,"*",""]', '[0,"","*"]', '[0,"","","\\u001b"]'])(
    'rejects the report %s',
    (text) => {
      expect(() => decodeKeyUse(text)).toThrow(CodecError);
    },
  );
});

import type { Cashe, DeleteEntry, DeleteOptions, ReadOptions, SetOptions } from '@cashe/client';
import { describe, expect, it } from '@jest/globals';
import { countsFromJson, countWord } from '../../../src/commands/keys/counters.js';
import { incrementActions } from '../../../src/commands/keys/increment-command.js';
import { type KvApi, keyActions } from '../../../src/commands/keys/kv-commands.js';
import { manyActions } from '../../../src/commands/keys/many-commands.js';
import { rangeActions } from '../../../src/commands/keys/range-commands.js';
import { transactionActions } from '../../../src/commands/keys/transaction-command.js';
import { ttlActions } from '../../../src/commands/keys/ttl-commands.js';
import { watchActions } from '../../../src/commands/keys/watch-command.js';
import { openKv } from '../../../src/connection/kv-client.js';
import { CommandError, exitCodeOf, exitCodes } from '../../../src/program/exit-codes.js';
import { fakeIo } from '../../support/io.js';

const call = { endpoints: ['localhost:3000'], timeoutMs: 5_000 };
const raw = Uint8Array.of(0, 10, 255, 13, 0x80);

interface Opened {
  readonly values: Map<string, Uint8Array | string>;
  readonly log: string[];
  open(): Promise<KvApi>;
}

/** The multi-key methods of the fake client that `opened` creates. */
function manyKeys(kept: ReadonlyMap<string, Uint8Array | string>, log: string[]): object {
  return {
    getMany: async (keys: readonly string[]) =>
      keys.map((key) => (kept.has(key) ? Buffer.from(kept.get(key) ?? '') : undefined)),
    setMany: async (entries: object) => {
      log.push(`setMany ${JSON.stringify(entries)}`);
      const previous = kept.has('a') ? { value: Buffer.from(kept.get('a') ?? '') } : undefined;
      return [{ revision: 9, applied: true, previous }];
    },
    deleteMany: async (keys: readonly (string | DeleteEntry)[], options: DeleteOptions) => {
      log.push(`deleteMany ${JSON.stringify(keys)}`);
      return keys.map((item) => {
        const value = kept.get(typeof item === 'string' ? item : item.key);
        if (!options.returnPrevious) return value !== undefined;
        const previous = value === undefined ? undefined : { value: Buffer.from(value) };
        return { applied: value !== undefined, previous };
      });
    },
  };
}

function opened(values: ReadonlyMap<string, Uint8Array | string> = new Map()): Opened {
  const kept = new Map(values);
  const log: string[] = [];
  const cashe = {
    getEntry: async (key: string, { consistency }: ReadOptions) => {
      const value = kept.get(key);
      if (consistency === 'stale') log.push('stale');
      return value === undefined
        ? undefined
        : { value: Buffer.from(value), revision: 7, version: 2 };
    },
    has: async (key: string) => kept.has(key),
    ...manyKeys(kept, log),
    increment: async (_key: string, by: number) => ({ count: by, applied: true, ttlMs: 5 }),
    count: async (options: object) => {
      log.push(`count ${JSON.stringify(options)}`);
      return 4;
    },
    set: async (key: string, value: Uint8Array | string, ttl: SetOptions) => {
      if (key === 'bad') throw new CommandError(exitCodes.refused, 'INVALID_ARGUMENT: bad');
      if (ttl.ifAbsent && kept.has(key)) return { revision: 7, applied: false };
      kept.set(key, value);
      log.push(`set ${JSON.stringify(ttl.ttlMs)} ${ttl.keepTtl}`);
      return { revision: 8, applied: true };
    },
    delete: async (key: string, { returnPrevious }: DeleteOptions) => {
      const value = kept.get(key);
      const applied = kept.delete(key);
      if (!returnPrevious) return applied;
      return {
        applied,
        previous: applied ? { value: Buffer.from(value ?? ''), revision: 7 } : undefined,
      };
    },
    touch: async (key: string, ttl: SetOptions) => {
      log.push(`touch ${JSON.stringify(ttl.ttlMs)}`);
      return kept.has(key);
    },
    clear: async () => 3,
    scan: async function* (options: object) {
      log.push(`scan ${JSON.stringify(options)}`);
      for (const [key, value] of kept) {
        yield { key, value: Buffer.from(value), revision: 7, version: 2 };
      }
    },
    transaction: async (requested: object, { as }: { readonly as: string }) => {
      log.push(`transaction ${JSON.stringify(requested)} as ${as}`);
      return { succeeded: 'then' in requested, revision: 9, results: [undefined, true] };
    },
    invalidateTag: async (tag: string) => void log.push(`invalidate ${tag}`),
  } as unknown as Cashe<'bytes'>;
  const api: KvApi = {
    call: (make) => make(cashe, { timeoutMs: 1 }),
    callEach: (make) => make(cashe, { timeoutMs: 1 }),
    close: async () => {
      log.push('close');
    },
  };
  return { values: kept, log, open: async () => api };
}

describe('transaction', () => {
  it('runs the JSON request and prints the results', async () => {
    const io = fakeIo({ stdin: Buffer.from('{"else":[]}') });
    const kv = opened();
    const { transaction } = transactionActions(kv.open, io);
    expect(await transaction('{"then":[{"get":"k"}]}', call)).toBe(0);
    expect(io.out.join('')).toBe('{"succeeded":true,"revision":9,"results":[null,true]}\n');
    expect(await transaction(undefined, call)).toBe(1);
    const requested = ['{"then":[{"get":"k"}]}', '{"else":[]}'];
    expect(kv.log).toEqual(requested.flatMap((json) => [`transaction ${json} as string`, 'close']));
    await expect(transaction('{then', call)).rejects.toMatchObject({
      exitCode: 2,
      message: expect.stringContaining('the argument, line 1, is not JSON'),
    });
  });

  it('invalidate-tag invalidates the given tag', async () => {
    const kv = opened();
    expect(await transactionActions(kv.open, fakeIo()).invalidateTag('news', call)).toBe(0);
    expect(kv.log).toEqual(['invalidate news', 'close']);
  });
});

describe('get', () => {
  it('writes exactly the bytes of the value', async () => {
    const io = fakeIo();
    const kv = opened(new Map([['k', raw]]));
    expect(await keyActions(kv.open, io).get('k', { ...call, stale: false })).toBe(0);
    expect(io.out.join('')).toBe(Buffer.from(raw).toString('latin1'));
    expect(kv.log).toEqual(['close']);
  });

  it('appends a newline only on a terminal', async () => {
    const io = fakeIo({ terminal: true });
    const kv = opened(new Map([['k', 'v']]));
    await keyActions(kv.open, io).get('k', { ...call, stale: false });
    expect(io.out.join('')).toBe('v\n');
  });

  it('includes the revision with --json', async () => {
    const io = fakeIo();
    const kv = opened(new Map([['k', raw]]));
    const options = { ...call, stale: true, json: true };
    expect(await keyActions(kv.open, io).get('k', options)).toBe(0);
    expect(io.out).toEqual(['{"key":"k","value":"AAr/DYA=","revision":7,"version":2}\n']);
    expect(kv.log).toEqual(['stale', 'close']);
  });

  it('has checks for the key and prints no value', async () => {
    const io = fakeIo();
    const { has } = keyActions(opened(new Map([['k', 'v']])).open, io);
    const codes = [
      await has('k', { ...call, stale: false }),
      await has('none', { ...call, stale: false }),
    ];
    expect([codes, io.out]).toEqual([[0, 1], []]);
  });

  it('exits with 1 for a missing key, and writes only to stderr', async () => {
    const io = fakeIo();
    const code = await keyActions(opened().open, io).get('k\n', { ...call, stale: false });
    expect(code).toBe(1);
    expect(io.out).toEqual([]);
    expect(io.errorLines).toEqual(['cashe: no key "k\\n"']);
  });
});

describe('set', () => {
  const options = { ...call, ttlMs: 5, keepTtl: false };

  it('stores the argument', async () => {
    const kv = opened();
    expect(await keyActions(kv.open, fakeIo()).set('k', 'v', options)).toBe(0);
    expect(kv.values).toEqual(new Map([['k', 'v']]));
    expect(kv.log).toEqual(['set 5 false', 'close']);
  });

  it('stores an empty argument as an empty value', async () => {
    const kv = opened();
    await keyActions(kv.open, fakeIo({ stdin: raw })).set('k', '', options);
    expect(kv.values).toEqual(new Map([['k', '']]));
  });

  it('stores standard input byte by byte', async () => {
    const kv = opened();
    await keyActions(kv.open, fakeIo({ stdin: raw })).set('k', undefined, options);
    expect(kv.values).toEqual(new Map([['k', raw]]));
  });

  it('exits with 1 if its condition fails', async () => {
    const kv = opened(new Map([['k', 'old']]));
    const io = fakeIo();
    const code = await keyActions(kv.open, io).set('k', 'v', { ...options, ifAbsent: true });
    expect(code).toBe(1);
    expect(io.errorLines).toEqual([expect.stringContaining('revision 7')]);
    expect(kv.values).toEqual(new Map([['k', 'old']]));
  });

  it('rejects endless input without sending it', async () => {
    const kv = opened();
    const io = fakeIo({ stdin: new Uint8Array(64 * 1024 * 1024 + 1) });
    await expect(keyActions(kv.open, io).set('k', undefined, options)).rejects.toMatchObject({
      exitCode: exitCodes.refused,
      message: expect.stringContaining('64 MiB at most'),
    });
    expect(kv.values.has('k')).toBe(false);
  });

  it('closes the client after a failure', async () => {
    const kv = opened();
    await expect(keyActions(kv.open, fakeIo()).set('bad', 'v', options)).rejects.toThrow('bad');
    expect(kv.log).toEqual(['close']);
  });
});

describe('delete', () => {
  it('exits with 1 if the key does not exist', async () => {
    const kv = opened(new Map([['k', 'v']]));
    const io = fakeIo();
    expect(await keyActions(kv.open, io).delete('k', call)).toBe(0);
    expect(await keyActions(kv.open, io).delete('k', call)).toBe(1);
    expect(io.errorLines).toEqual(['cashe: no key "k"']);
  });
});

describe('touch', () => {
  it('passes the TTL on, and exits with 1 for a missing key', async () => {
    const kv = opened(new Map([['k', 'v']]));
    const io = fakeIo();
    expect(await ttlActions(kv.open, io).touch('k', { ...call, ttlMs: null })).toBe(0);
    expect(await ttlActions(kv.open, io).touch('none', { ...call, ttlMs: 5 })).toBe(1);
    expect(kv.log).toEqual(['touch null', 'close', 'touch 5', 'close']);
    expect(io.errorLines).toEqual(['cashe: no key "none"']);
  });
});

describe('delete', () => {
  it('prints the deleted value with --return-previous', async () => {
    const io = fakeIo();
    const kv = opened(new Map([['k', raw]]));
    const take = { ...call, returnPrevious: true };
    expect(await keyActions(kv.open, io).delete('k', take)).toBe(0);
    expect(io.out.join('')).toBe(Buffer.from(raw).toString('latin1'));
    expect(await keyActions(kv.open, io).delete('k', take)).toBe(1);
  });
});

describe('clear', () => {
  it('removes all keys only with --all', async () => {
    const io = fakeIo();
    const kv = opened();
    await expect(
      rangeActions(kv.open, io).clear(undefined, { ...call, all: false }),
    ).rejects.toMatchObject({ exitCode: exitCodes.usage });
    await expect(
      rangeActions(kv.open, io).clear('p', { ...call, all: true }),
    ).rejects.toMatchObject({ exitCode: exitCodes.usage });
    expect(await rangeActions(kv.open, io).clear('p', { ...call, all: false })).toBe(0);
    expect(io.out.join('')).toBe('3\n');
  });
});

describe('scan and count', () => {
  const range = { start: 'a', end: 'z' };

  it('prints one key per line, and stops at the limit', async () => {
    const kv = opened(new Map(['a', 'b', 'c'].map((key) => [key, 'v'])));
    const io = fakeIo();
    const options = { ...call, ...range, delimiter: '/', limit: 2, json: false };
    expect(await rangeActions(kv.open, io).scan('p', options)).toBe(0);
    expect(io.out.join('')).toBe('a\nb\n');
    const requested = { prefix: 'p', ...range, delimiter: '/', keysOnly: true, timeoutMs: 5_000 };
    expect(kv.log).toEqual([`scan ${JSON.stringify(requested)}`, 'close']);
  });

  it('prints values in JSON', async () => {
    const io = fakeIo();
    const options = { ...call, ...range, delimiter: undefined, limit: undefined, json: true };
    const kv = opened(new Map([['a', 'v']]));
    expect(await rangeActions(kv.open, io).scan(undefined, options)).toBe(0);
    expect(io.out).toEqual(['{"key":"a","value":"dg==","revision":7,"version":2}\n']);
  });

  it('counts the keys in a range', async () => {
    const io = fakeIo();
    const kv = opened();
    expect(await rangeActions(kv.open, io).count('p', { ...call, ...range })).toBe(0);
    expect(io.out).toEqual(['4\n']);
    const requested = { prefix: 'p', ...range, timeoutMs: 5_000 };
    expect(kv.log).toEqual([`count ${JSON.stringify(requested)}`, 'close']);
  });
});

describe('increment', () => {
  it('prints the result, and the remaining TTL with --json', async () => {
    const io = fakeIo();
    const { increment } = incrementActions(opened().open, io);
    expect(await increment('n', { ...call, by: 3 })).toBe(0);
    expect(await increment('n', { ...call, by: 3, json: true })).toBe(0);
    expect(io.out).toEqual(['3\n', '{"count":3,"applied":true,"ttl_ms":5}\n']);
  });

  it('uses 64-bit integers when a value needs them', async () => {
    const io = fakeIo();
    const { increment } = incrementActions(opened().open, io);
    const [by, max] = ['-9223372036854775808', '7'].map(countWord);
    expect(await increment('n', { ...call, by, max })).toBe(0);
    expect(await increment('n', { ...call, by, json: true })).toBe(0);
    const text = '-9223372036854775808';
    expect(io.out).toEqual([`${text}\n`, `{"count":"${text}","applied":true,"ttl_ms":5}\n`]);
    expect(() => countWord('9223372036854775808')).toThrow('from -2^63 to 2^63 - 1');
    const requested = { increment: 'n', by: '5', max: 9 };
    expect(countsFromJson('', requested)).toEqual({ increment: 'n', by: 5n, max: 9n });
    expect(countsFromJson('', { increment: 'n', max: '9' })).toMatchObject({ by: 1n, max: 9n });
    const rounded = countsFromJson('', { increment: 'n', by: 2 ** 53, max: '9' });
    expect(rounded).toMatchObject({ by: 2 ** 53, max: 9n });
  });
});

describe('the commands for many keys', () => {
  const plain = { ...call, stale: false, json: false, returnPrevious: false };
  const kept = new Map<string, string | Uint8Array>([
    ['a', '1'],
    ['b b', raw],
  ]);

  it('print one value per line, and exit with 1 if any is missing', async () => {
    const io = fakeIo();
    const { getMany } = manyActions(opened(kept).open, io);
    expect(await getMany(['b b', 'a'], plain)).toBe(0);
    expect(await getMany(['a', 'none'], { ...plain, json: true })).toBe(1);
    expect(io.out).toEqual([
      '"b b" (5 bytes)\n',
      'a "1"\n',
      '{"key":"a","value":"MQ=="}\n',
      '{"key":"none","value":null}\n',
    ]);
  });

  it('write entries given as JSON', async () => {
    const io = fakeIo({ stdin: Buffer.from('[{"key":"k","value":"v","ttlMs":5}]') });
    const kv = opened();
    const { setMany } = manyActions(kv.open, io);
    expect([await setMany('{"a":"1"}', call), await setMany(undefined, call)]).toEqual([0, 0]);
    const requested = ['{"a":"1"}', '[{"key":"k","value":"v","ttlMs":5}]'];
    expect(kv.log).toEqual(requested.flatMap((json) => [`setMany ${json}`, 'close']));
    expect(io.out[0]).toBe('[{"revision":9,"applied":true}]\n');
    await expect(setMany('{a', call)).rejects.toMatchObject({ exitCode: exitCodes.usage });
    await manyActions(opened(kept).open, io).setMany('{"a":"2"}', call);
    expect(io.out.at(-1)).toBe('[{"revision":9,"applied":true,"previous":{"value":"MQ=="}}]\n');
  });

  it('delete keys given as arguments, or as a list with conditions', async () => {
    const list = '["a",{"key":"none","ifRevision":7}]';
    const io = fakeIo({ stdin: Buffer.from(list) });
    const kv = opened(kept);
    const { deleteMany } = manyActions(kv.open, io);
    expect(await deleteMany(['a'], { ...plain, returnPrevious: true })).toBe(0);
    expect(await deleteMany([], plain)).toBe(1);
    expect(kv.log).toEqual(['deleteMany ["a"]', 'close', `deleteMany ${list}`, 'close']);
    expect(io.out).toEqual(['a "1"\n']);
    await expect(deleteMany(['-', 'a'], plain)).rejects.toThrow('not both');
    const wrong = manyActions(kv.open, fakeIo({ stdin: Buffer.from('{}') })).deleteMany([], plain);
    await expect(wrong).rejects.toThrow('a JSON list of keys');
  });
});

describe('the exit code of a failed call', () => {
  it.each([
    ['UNAVAILABLE', false, 3],
    ['DEADLINE_EXCEEDED', false, 3],
    ['ABORTED', false, 3],
    ['CLOSED', false, 3],
    ['UNKNOWN_OUTCOME', true, 4],
    ['UNAVAILABLE', true, 4],
    ['UNKNOWN', true, 4],
    ['TOO_LARGE', false, 5],
    ['INVALID_ARGUMENT', false, 5],
    ['RESOURCE_EXHAUSTED', false, 5],
    ['PERMISSION_DENIED', false, 5],
    ['FAILED_PRECONDITION', true, 5],
  ])('%s, unknown=%j is %i', (code, unknown, expected) => {
    expect(exitCodeOf(code, unknown)).toBe(expected);
  });
});

describe('a cluster that refuses all connections', () => {
  it('fails immediately, naming all addresses', async () => {
    // The timeout is very long, so the test passes only if the command fails without waiting for
    // it.
    const options = { endpoints: ['127.0.0.1:1', '127.0.0.1:2'], timeoutMs: 600_000 };
    await expect(openKv(options)).rejects.toMatchObject({
      exitCode: exitCodes.unavailable,
      message: '127.0.0.1:1, 127.0.0.1:2: connection refused; no node listens there',
    });
  });
});

describe('watch', () => {
  const change = { key: 'a b', revision: 8, previousRevision: 7, previousValue: undefined };
  const events = [
    { kind: 'set', ...change, value: Buffer.from('x\n'), version: 2, ttlMs: 5 },
    { kind: 'evict', ...change, key: 'c', previousValue: raw },
    { kind: 'gap', reason: 'overflow' },
  ];
  const range = { prefix: 'p', start: undefined, end: undefined };
  const flags = { ...range, previous: false, after: undefined, limit: 3, json: false };

  async function printed(json: boolean): Promise<string[]> {
    const watch = () => Object.assign(events.values(), { position: '0.8.1' });
    const io = fakeIo();
    const api = { ...(await opened().open()) };
    const cashe = { watch } as unknown as Cashe<'bytes'>;
    const open = async (): Promise<KvApi> => ({
      ...api,
      call: (make) => make(cashe, { timeoutMs: 1 }),
    });
    expect(await watchActions(open, io).watch(undefined, { ...call, ...flags, json })).toBe(0);
    return io.out;
  }

  it('prints one event per line', async () => {
    expect(await printed(false)).toEqual([
      'set "a b" "x\\n"\n',
      'evict c was (5 bytes)\n',
      'gap overflow: changes were missed, read the keys again\n',
    ]);
  });

  it('prints JSON with the resume position of each event', async () => {
    const [first, , last] = (await printed(true)).map((line) => JSON.parse(line));
    expect(first).toEqual({
      kind: 'set',
      key: 'a b',
      revision: 8,
      value: 'eAo=',
      version: 2,
      ttl_ms: 5,
      previous_revision: 7,
      position: '0.8.1',
    });
    expect(last).toEqual({ kind: 'gap', reason: 'overflow', position: '0.8.1' });
  });
});

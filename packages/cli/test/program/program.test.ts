// Argument parsing: valid command lines reach their action, and errors are one line with exit code
// 2.

import { ConfigError } from '@cashe/server/calls';
import {
  defaultText,
  type OptionSpec,
  optionKeys,
  optionSpecs,
  resolveOptions,
} from '@cashe/server/config';
import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import type { Actions } from '../../src/program/actions.js';
import { readCommandLine } from '../../src/program/command-line.js';
import { CommandError, exitCodes } from '../../src/program/exit-codes.js';
import { describeCommands, runProgram } from '../../src/program/program.js';
import { type FakeIo, fakeIo } from '../support/io.js';

interface Ran {
  readonly code: number;
  readonly calls: readonly unknown[];
  readonly io: FakeIo;
}

async function run(argv: readonly string[], failure?: Error): Promise<Ran> {
  const calls: unknown[] = [];
  const action =
    (name: string) =>
    async (...given: unknown[]): Promise<number> => {
      calls.push([name, ...given]);
      if (failure !== undefined) throw failure;
      return 0;
    };
  const serve: Actions['serve'] = async (flags, file) => {
    const { options } = resolveOptions([flags], { terminal: true });
    return action('serve')(options, file);
  };
  // Every action records its name and arguments.
  const actions = new Proxy({} as Actions, {
    get: (_, name) => (name === 'serve' ? serve : action(String(name))),
  });
  const io = fakeIo();
  const code = await runProgram(argv, actions, io, '1.2.3');
  return { code, calls, io };
}

it.each(['access', 'config', 'access token', 'access role'])(
  'cashe %s without a subcommand prints its help',
  async (words) => {
    const { code, io } = await run(words.split(' '));
    expect(io.errorLines[0]).toBe(`Usage: cashe ${words} [options] [command]`);
    expect(io.errorLines).toContain('Commands:');
    expect(code).toBe(exitCodes.usage);
  },
);

describe('dev', () => {
  it('starts three nodes unless --nodes says otherwise', async () => {
    expect((await run(['dev'])).calls).toMatchObject([['dev', { nodes: 3, basePort: 3000 }]]);
    expect((await run(['dev', '--nodes', '5'])).calls).toMatchObject([['dev', { nodes: 5 }]]);
  });

  it.each(['0', '10', '1.5', 'many'])('rejects --nodes %s', async (nodes) => {
    const { calls, code, io } = await run(['dev', '--nodes', nodes]);
    expect(io.errorLines).toEqual([expect.stringContaining('must be a number from 1 to 9')]);
    expect({ calls, code }).toEqual({ calls: [], code: exitCodes.usage });
  });
});

describe('serve', () => {
  it('is what runs without a command', async () => {
    const { calls, code } = await run([]);
    expect(calls).toEqual([['serve', expect.objectContaining({ id: 'raft0' }), undefined]]);
    expect(code).toBe(0);
    expect((await run(['serve'])).calls).toEqual(calls);
  });

  it('takes every flag, with = or a space', async () => {
    const argv = [
      ...['--id=n1', '--listenaddr=:3001', '--raftaddr', ':4001', '--leaderaddr=:3000'],
      ...['--advertise-addr=h:1', '--advertise-raft-addr=h:2', '--peer-route=a=:1'],
      ...['--peer-route', 'b=x:2', '--data-dir=/d', '--capacity=5', '--max-bytes=1MiB'],
      ...['--eviction=noeviction', '--replication-factor=5', '--leave-on-exit', '--rejoin'],
      ...['--insecure', '--config=f.yaml', '--log-level=warn', '--log-format=json'],
      ...['--drain-ms=7', '--restaddr=:3080', '--metricsaddr=:3090', '--compat'],
      '--log-file=cashe.log',
    ];
    const defaults = resolveOptions([], { terminal: true }).options;
    const { calls, io } = await run(argv);
    expect(io.errorLines).toEqual([]);
    expect(calls).toEqual([
      [
        'serve',
        {
          id: 'n1',
          listen: { host: '', port: 3001 },
          raftListen: { host: '', port: 4001 },
          advertiseClient: 'h:1',
          advertiseRaft: 'h:2',
          join: '127.0.0.1:3000',
          founders: undefined,
          keyGroups: 1,
          peerRoutes: new Map([
            ['a', '127.0.0.1:1'],
            ['b', 'x:2'],
          ]),
          dataDir: '/d',
          settings: {
            entriesMax: 5,
            bytesMax: 1048576,
            eviction: 'noeviction',
            replicationFactor: 5,
          },
          tls: undefined,
          http: {
            rest: { host: '', port: 3080 },
            clientAuth: 'none',
            compat: true,
            browsers: { allowedHosts: [], trustedOrigins: [] },
            metrics: { host: '', port: 3090 },
          },
          access: { roles: [], bindings: [], tokens: [] },
          omittedAccess: [],
          layers: expect.any(Object),
          safeguards: {
            inUse: ['http.metrics'],
            lacking: [
              'listen.host',
              'listen.client',
              'listen.raft',
              'http.rest',
              'http.metrics host',
              'http.allowed_hosts',
            ],
            givenUp: ['tls.cert'],
          },
          waitForJoin: false,
          zone: '',
          insecure: true,
          leaveOnExit: true,
          redis: {
            advertise: undefined,
            clientAuth: 'none',
            clusterMode: 'auto',
            followerRole: 'master',
            listen: undefined,
            sentinelListen: undefined,
            sentinelName: 'mymaster',
          },
          rejoin: true,
          audit: 'denials',
          raft: defaults.raft,
          limits: defaults.limits,
          log: { ...defaults.log, level: 'warn', format: 'json', file: 'cashe.log' },
          drainMs: 7,
          peerWaitMs: 2_000,
        },
        'f.yaml',
      ],
    ]);
  });

  it('has switches that can be turned off', async () => {
    const { calls } = await run(['--insecure', '--no-insecure']);
    expect(calls).toEqual([['serve', expect.objectContaining({ insecure: false }), undefined]]);
  });
});

describe('a usage error is one line and exit code 2', () => {
  it.each([
    [['--capcity=3'], "unknown option '--capcity'; did you mean --capacity?"],
    [['--zzzzzzzzzz'], "unknown option '--zzzzzzzzzz' (see cashe --help)"],
    [['--id'], '--id needs a value'],
    [['--capacity=x'], '--capacity: must be an integer'],
    [['--listenaddr=3000'], '--listenaddr: "3000" is not an address (allowed: HOST:PORT'],
    [['--listenaddr=0.0.0.0:3000'], '--listenaddr: 0.0.0.0:3000 is not loopback'],
    [['--id=a/b'], '--id: must be 1 to 64'],
    [['sett', 'k', 'v'], 'unknown command "sett"; did you mean set?'],
    [['frobnicate'], 'unknown command "frobnicate"; commands: serve, dev, get, has, set'],
    [['--endpoint', 'h:1', 'gett', 'k'], 'unknown command "gett"; did you mean get?'],
    [['--endpont=h:1', 'get', 'k'], "unknown option '--endpont'; did you mean --endpoint?"],
    [['-h', 'host', 'set', 'k', 'v'], 'name a host with --endpoint'],
    [['set', 'k', 'v', '-h', 'host'], 'name a host with --endpoint'],
    [['status', '-h', 'host'], 'name a host with --endpoint'],
    [['set', 'k', '-Vq3'], "unknown option '-V'; put -- before an argument"],
    [['SET', 'k', '-V'], 'nothing was done'],
    [['--replicaof', 'host', '6379'], "unknown option '--replicaof'"],
    [['-Vq3', 'set', 'k', 'v'], "unknown option '-V'"],
    [['get', 'k', '--endpoint=h:1,'], 'is not an address'],
    [['get', 'k', `--endpoint=${Array(65).fill('h:1')}`], 'at most 64 addresses'],
    [['get'], "missing required argument 'key'"],
    [['get', 'a', 'b'], 'too many arguments'],
    [['get', 'a', '--endpont=x:1'], "unknown option '--endpont'; did you mean --endpoint?"],
    [['get', 'a', '--endpoint=x'], 'is not an address (allowed: HOST:PORT'],
    [['get', 'a', '--timeout=0'], 'must be an integer from 1 to 3600000'],
    [['set', 'a', 'b', '--ttl=1.5'], 'must be an integer from 1 to'],
    [['set', 'a', 'b', '--ttl=1', '--keep-ttl'], 'cannot be used with'],
    [['touch', 'a'], "required option '--ttl <MS>' not specified"],
    [['touch', 'a', '--ttl=0'], 'must be an integer from 1 to'],
    [['scan', '--limit=0'], 'must be an integer from 1 to'],
    [['config', 'print', '--capcity=3'], "unknown option '--capcity'; did you mean --capacity?"],
    [['config', 'prnt'], "unknown command 'prnt'"],
    [['config', 'check'], "missing required argument 'file'"],
  ])('%j', async (argv, message) => {
    const { code, io, calls } = await run(argv);
    expect(io.errorLines).toEqual([expect.stringContaining(message)]);
    expect(io.errorLines[0]).toMatch(/^cashe: (?!error)[^\n]+$/);
    expect(code).toBe(2);
    expect(calls).toEqual([]);
    expect(io.out).toEqual([]);
  });
});

describe('the client commands', () => {
  const defaults = { endpoints: ['localhost:3000'], timeoutMs: 5_000 };

  it.each([
    [
      ['get', 'k'],
      ['get', 'k', { ...defaults, stale: false }],
    ],
    [
      ['get', 'k', '--stale'],
      ['get', 'k', { ...defaults, stale: true }],
    ],
    [
      ['has', 'k'],
      ['has', 'k', { ...defaults, stale: false }],
    ],
    [
      ['get-many', 'a', 'b', '--json'],
      ['getMany', ['a', 'b'], { ...defaults, json: true }],
    ],
    [
      ['set-many', '-'],
      ['setMany', undefined, defaults],
    ],
    [
      ['delete-many', 'a', 'b', '--return-previous'],
      ['deleteMany', ['a', 'b'], { ...defaults, returnPrevious: true }],
    ],
    [
      ['count', 'p', '--start=a', '--end', 'b'],
      ['count', 'p', { ...defaults, start: 'a', end: 'b' }],
    ],
    [
      ['set', 'k', 'v', '--if-revision=0'],
      ['set', 'k', 'v', { ...defaults, ifRevision: 0 }],
    ],
    [
      ['set', 'k', 'v'],
      ['set', 'k', 'v', { ...defaults, keepTtl: false }],
    ],
    [
      ['set', 'k', 'v', '--tags', 'a', 'b'],
      ['set', 'k', 'v', { ...defaults, keepTtl: false, tags: ['a', 'b'] }],
    ],
    [
      ['transaction', '{}'],
      ['transaction', '{}', defaults],
    ],
    [
      ['invalidate-tag', 'news'],
      ['invalidateTag', 'news', defaults],
    ],
    [
      ['set', 'k', '-'],
      ['set', 'k', undefined, { ...defaults, keepTtl: false }],
    ],
    [
      ['set', 'k'],
      ['set', 'k', undefined, { ...defaults, keepTtl: false }],
    ],
    [
      ['set', '--', '-k', '-v'],
      ['set', '-k', '-v', { ...defaults, keepTtl: false }],
    ],
    [
      ['set', 'k', 'v', '--ttl=none'],
      ['set', 'k', 'v', { ...defaults, ttlMs: null }],
    ],
    [
      ['set', 'k', 'v', '--ttl', '9'],
      ['set', 'k', 'v', { ...defaults, ttlMs: 9 }],
    ],
    [
      ['delete', 'k', '--timeout=9'],
      ['delete', 'k', { ...defaults, timeoutMs: 9 }],
    ],
    [
      ['touch', 'k', '--ttl=9'],
      ['touch', 'k', { ...defaults, ttlMs: 9 }],
    ],
    [
      ['touch', 'k', '--ttl', 'none'],
      ['touch', 'k', { ...defaults, ttlMs: null }],
    ],
    [['scan'], ['scan', undefined, defaults]],
    [
      ['watch', 'k'],
      ['watch', 'k', { ...defaults, previous: false, json: false }],
    ],
    [
      ['watch', '--prefix=p', '--json', '--after=0.5.1', '--limit=2'],
      [
        'watch',
        undefined,
        { ...defaults, prefix: 'p', previous: false, json: true, after: '0.5.1', limit: 2 },
      ],
    ],
    [
      ['scan', 'p', '--delimiter=/', '--limit=9'],
      ['scan', 'p', { ...defaults, delimiter: '/', limit: 9 }],
    ],
    [
      ['status', '--json'],
      ['status', { ...defaults, json: true, replicas: false }],
    ],
    [
      ['status', '--replicas'],
      ['status', { ...defaults, json: false, replicas: true }],
    ],
    [
      ['members', '--endpoint', 'a:1, [::1]:2,:3', '--endpoint=b:4'],
      ['members', { endpoints: ['a:1', '[::1]:2', 'localhost:3', 'b:4'] }],
    ],
    [
      ['top', '--view=KEYS'],
      ['top', { view: 'keys' }],
    ],
    [
      ['touch', 'k', '--ttl=None'],
      ['touch', 'k', { ttlMs: null }],
    ],
    [['groups'], ['groups', { ...defaults, json: false }]],
    [['members'], ['members', { ...defaults, json: false }]],
    [
      ['leave', 'raft2'],
      ['leave', 'raft2', { ...defaults, timeoutMs: 60_000, replace: false }],
    ],
    [
      ['transfer', 'raft2'],
      ['transfer', 'raft2', { ...defaults, group: 0 }],
    ],
    [
      ['transfer', '--group=3'],
      ['transfer', undefined, { ...defaults, group: 3 }],
    ],
    [
      ['split', '0', '--into', '4'],
      ['split', 0, 4, defaults],
    ],
    [
      ['move', '3', 'raft2', 'raft4'],
      ['move', 3, 'raft2', 'raft4', defaults],
    ],
    [
      ['verify', 'data/raft2'],
      ['verify', 'data/raft2'],
    ],
    [
      ['recover', '--data-dir=d', '--group=1', '--group', '2', '--dry-run'],
      ['recover', expect.any(Map), { group: [1, 2], dryRun: true, yes: false, json: false }],
    ],
    [
      ['members', '--endpoint=:3001', '--endpoint', '[::1]:2'],
      ['members', { ...defaults, endpoints: ['localhost:3001', '[::1]:2'] }],
    ],
  ])('%j', async (argv, expected) => {
    const { code, calls, io } = await run(argv);
    expect(io.errorLines).toEqual([]);
    expect(calls).toMatchObject([expected]);
    expect(code).toBe(0);
  });

  it.each([
    [['get', 'k'], 'localhost:3001'],
    [['get', 'k', '--endpoint=h:1'], 'h:1'],
    [['access', 'get'], 'localhost:3001'],
    [['config', 'get'], 'localhost:3001'],
  ])('%j uses CASHE_ENDPOINT if --endpoint is not given', async (argv, endpoint) => {
    const before = process.env['CASHE_ENDPOINT'];
    process.env['CASHE_ENDPOINT'] = ':3001';
    try {
      const { calls } = await run(argv);
      expect(JSON.stringify(calls)).toContain(`"endpoints":["${endpoint}"]`);
    } finally {
      if (before === undefined) delete process.env['CASHE_ENDPOINT'];
      else process.env['CASHE_ENDPOINT'] = before;
    }
  });
});

describe('options around the command', () => {
  const awkward = [
    '-h',
    '--help',
    '-V',
    '--version',
    '-Vq3',
    '-hx',
    '--help-all',
    '-5',
    'get',
    'v',
  ];
  const word = fc.constantFrom(...awkward);

  it('mean the same in any position, whatever their values', async () => {
    const line = fc.constantFrom(
      ['set k v', '--tag=set'],
      ['get set', '--tags'],
      ['status', '--wait 5'],
      ['exec GET k', '--database 2'],
      ['access token add ci', '--role add'],
      ['config get', '--json'],
    );
    const places = fc.tuple(fc.nat(4), fc.nat(4), fc.nat(4));
    const property = fc.asyncProperty(line, word, places, async ([command, own], token, at) => {
      const options = [own, `--token${/^-\D/.test(token) ? '=' : ' '}${token}`, '--endpoint=h:1'];
      const mixed = command.split(' ');
      for (const [index, option] of options.entries()) mixed.splice(at[index], 0, option);
      const usual = await run([command, ...options].join(' ').split(' '));
      expect(JSON.stringify(usual.calls)).toContain(`"token":"${token}"`);
      expect((await run(mixed.join(' ').split(' '))).calls).toEqual(usual.calls);
    });
    const switchBeforeOption = [['get set', '--tags'], 'v', [0, 1, 4]];
    await fc.assert(property, { numRuns: 40, examples: [switchBeforeOption] });
  });

  it.each([
    ['--tags --nonsense get k', "unknown option '--nonsense'"],
    ['--tags -h get k', '-h among arguments is ambiguous'],
    ['--tags -h set k v', '--tags needs a value'],
  ])('cashe %s does nothing, and reports %s', async (line, text) => {
    const { code, calls, io } = await run(line.split(' '));
    expect([code, calls, io.errorLines]).toEqual([2, [], [expect.stringContaining(text)]]);
  });

  it.each(['set', 'delete-many', 'exec SET', 'config set'])(
    'let %s exit with 0 only if it ran with its arguments',
    async (command) => {
      const property = fc.asyncProperty(word, word, fc.boolean(), async (key, value, escapes) => {
        const words = [...command.split(' '), ...(escapes ? ['--'] : []), key, value];
        const { code, calls, io } = await run(words);
        if (code === 0 || escapes) expect(JSON.stringify(calls)).toContain(`"${key}","${value}"`);
        else expect([code, calls, io.out]).toEqual([exitCodes.usage, [], []]);
      });
      await fc.assert(property, { numRuns: 30, examples: [['v', '-h', false]] });
    },
  );

  it("never take the value of a node's flag for a command", async () => {
    const program = await describeCommands({} as Actions);
    const flags = program.commands[0].options.filter(({ required }) => required);
    const lines = flags.flatMap(({ long = '' }) =>
      program.commands.map((one, index) => [long.slice(index % 2), one.name()]),
    );
    expect(lines.length).toBeGreaterThan(1000);
    expect(lines.filter((argv) => readCommandLine(program, argv).words !== argv)).toEqual([]);
  });

  it.each([
    ['-V', '1.2.3'],
    ['--id a --version', '1.2.3'],
    ['access get -V', '1.2.3'],
    ['-config f.yaml --help', 'Usage: cashe [serve]'],
    ['help set', 'Usage: cashe set'],
    ['--help set', 'Usage: cashe set'],
    ['set --ttl 5 -h', 'Usage: cashe set'],
    ['set k v --help', 'Usage: cashe set'],
    ['access --help', 'Usage: cashe access'],
    ['init host --help', 'Usage: cashe init'],
    ['move 1 a -h', 'Usage: cashe move'],
    ['backup --help file', 'Usage: cashe backup'],
    ['help --help', 'Usage: cashe [serve]'],
  ])('cashe %s prints %s', async (line, text) => {
    const { code, calls, io } = await run(line.split(' '));
    expect([code, calls, io.out]).toEqual([0, [], [expect.stringContaining(text)]]);
  });
});

it.each([
  ['set k v --ttl 60s', 'set k v --ttl 60000'],
  ['touch k --ttl 1.5h', 'touch k --ttl 5400000'],
  ['increment k --ttl 7d', 'increment k --ttl 604800000'],
  ['get k --timeout 2m', 'get k --timeout 120000'],
  ['backup f --timeout 30s', 'backup f --timeout 30000'],
  ['leave a --timeout 250ms', 'leave a --timeout 250'],
  ['status --wait 5m', 'status --wait 300'],
])('%s means %s', async (withUnit, plain) => {
  const [given, expected] = [await run(withUnit.split(' ')), await run(plain.split(' '))];
  expect([given.code, given.calls]).toEqual([0, expected.calls]);
});

describe('a failure', () => {
  it.each([
    [new CommandError(exitCodes.unknownOutcome, 'lost'), 'cashe: lost', 4],
    [new ConfigError({ key: '--id' }, 'no'), 'cashe: --id: no', 2],
  ])('%s is reported in one line', async (failure, line, exitCode) => {
    const { code, io } = await run(['get', 'k'], failure);
    expect(io.errorLines).toEqual([line]);
    expect(code).toBe(exitCode);
  });

  it.each([
    ['ENOSPC', 'cashe: the disk is full (ENOSPC: failed)'],
    ['ELOOP', 'cashe: ELOOP: failed'],
  ])('of the operating system, %s, is no internal error', async (name, line) => {
    const failure = Object.assign(new Error(`${name}: failed`), { code: name, syscall: 'open' });
    const { code, io } = await run(['get', 'k'], failure);
    expect([code, io.errorLines]).toEqual([exitCodes.usage, [line]]);
  });

  it('that is unexpected is reported with its stack trace', async () => {
    const { code, io } = await run(['get', 'k'], new TypeError('x is not a function'));
    expect(io.errorLines[0]).toContain('internal error: TypeError: x is not a function');
    expect(code).toBe(exitCodes.internal);
  });
});

describe('--help', () => {
  it('fits one screen, and names every command and only flags that exist', async () => {
    const text = (await run(['--help'])).io.out.join('');
    expect(text.split('\n').length).toBeLessThanOrEqual(40);
    const program = await describeCommands({} as Actions);
    const listed = /Commands:\n(.*?)\n\n/s.exec(text)?.[1].match(/(?<= {3}|, )[a-z-]+/g);
    expect(listed?.sort()).toEqual(program.commands.map((one) => one.name()).sort());
    const options = [program, ...program.commands].flatMap((one) => one.options);
    const flags = ['--help', '--version', ...options.map(({ long }) => long)];
    expect(text.match(/--[a-z-]+/g)?.filter((flag) => !flags.includes(flag))).toEqual([]);
  });

  it('as --help-all explains every flag with its default, examples and exit codes', async () => {
    const { io, code, calls } = await run(['--help-all']);
    const text = io.out.join('');
    const flat = text.replace(/\s+/g, ' ');
    for (const key of optionKeys) {
      const spec: OptionSpec<unknown> = optionSpecs[key];
      if (spec.flag === undefined) continue;
      expect(flat).toContain(spec.flag.name);
      expect(flat).toContain(`(default: ${defaultText(spec)})`);
    }
    expect(text).toContain('--leaderaddr=:3000');
    expect(text).toContain('Exit codes:');
    expect(text).not.toContain('--no-insecure');
    expect(Math.max(...text.split('\n').map((line) => line.length))).toBeLessThanOrEqual(100);
    expect(code).toBe(0);
    expect(calls).toEqual([]);
  });

  it('of a command explains that command', async () => {
    const { io, code } = await run(['set', '--help']);
    expect(io.out.join('')).toContain('--ttl <MS>');
    expect(code).toBe(0);
  });

  it('is complemented by --version', async () => {
    expect((await run(['--version'])).io.out).toEqual(['1.2.3\n']);
  });
});

describe('- as a file', () => {
  it.each([
    'backup -',
    'export -',
    'restore -',
    'import dump.rdb --report -',
    'config check -',
    'serve --config -',
    'get k --token-file -',
  ])('is rejected by cashe %s', async (line) => {
    const { code, calls, io } = await run(line.split(' '));
    expect([code, calls]).toEqual([exitCodes.usage, []]);
    expect(io.errorLines).toEqual([expect.stringContaining('not - for a standard stream')]);
  });

  it.each(['access set -', 'import -', 'serve --log-file -', 'backup ./-'])(
    'is accepted by cashe %s',
    async (line) => expect((await run(line.split(' '))).calls).toHaveLength(1),
  );
});

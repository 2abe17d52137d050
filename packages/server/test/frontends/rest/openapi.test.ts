// The OpenAPI document that a running server returns is valid and matches the committed copy, and a
// request exercises every operation, status and error code in it. To update the copy, run with
// REWRITE=1 and then `npx biome check --write docs`.
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { CasheError } from '@cashe/client';
import {
  bytesOfBinary,
  encodeCommandResult,
  encodeReply,
  encodeTransactionResult,
} from '@cashe/codec';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { type PublicCode, publicCodes } from '../../../src/frontends/rest/status.js';
import { failed, RestFixture } from './support/rest-fixture.js';
import { type Reply, requestUrl } from './support/rest-nodes.js';

const root = join(__dirname, '../../../../..');
const committed = join(root, 'docs/openapi.json');

/** Runs in a child process, because the validator is an ES module and the tests are CommonJS. */
const validation = `
import { Validator } from '@seriousme/openapi-schema-validator';
const document = JSON.parse(process.argv[1]);
console.log(JSON.stringify(await new Validator().validate(document)));
`;

interface Operation {
  readonly operationId: string;
  readonly responses: Readonly<Record<string, unknown>>;
}
interface Document {
  readonly openapi: string;
  readonly components: { readonly schemas: Readonly<Record<string, unknown>> };
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
}

let rest: RestFixture;
beforeEach(async () => {
  rest = new RestFixture();
  await rest.start({}, true);
});
afterEach(() => rest.stop());

async function served(): Promise<Document> {
  return (await requestUrl(rest.url('/v1/openapi.json'), 'GET')).json as Document;
}

describe('the OpenAPI document', () => {
  it('is valid OpenAPI 3.1', async () => {
    const document = await served();
    const script = ['--input-type=module', '-e', validation, '--', JSON.stringify(document)];
    const { stdout } = await promisify(execFile)(process.execPath, script, { cwd: root });
    expect(JSON.parse(stdout)).toEqual({ valid: true });
    expect(document.openapi).toBe('3.1.0');
  });

  it('matches docs/openapi.json (regenerate with REWRITE=1)', async () => {
    const document = await served();
    if (process.env['REWRITE'] === '1') writeFileSync(committed, JSON.stringify(document));
    expect(document).toEqual(JSON.parse(readFileSync(committed, 'utf8')));
  });

  it('has the routes of /v1 and only those', async () => {
    const { paths } = await served();
    const routes = Object.entries(paths).flatMap(([path, operations]) =>
      Object.keys(operations).map((method) => `${method} ${path}`),
    );
    expect(routes.sort()).toEqual([
      'delete /v1/cluster/members/{id}',
      'delete /v1/keys',
      'delete /v1/keys/{key}',
      'get /v1/cluster',
      'get /v1/cluster/access',
      'get /v1/cluster/members',
      'get /v1/cluster/overview',
      'get /v1/cluster/settings',
      'get /v1/count',
      'get /v1/describe',
      'get /v1/keys',
      'get /v1/keys/{key}',
      'get /v1/keys/{key}/ttl',
      'get /v1/subscribe',
      'get /v1/watch',
      'head /v1/keys/{key}',
      'patch /v1/cluster/settings',
      'post /v1/batch',
      'post /v1/cluster/backup',
      'post /v1/cluster/cancel',
      'post /v1/cluster/members',
      'post /v1/cluster/members/{id}/cordon',
      'post /v1/cluster/members/{id}/readmit',
      'post /v1/cluster/members/{id}/uncordon',
      'post /v1/cluster/merge',
      'post /v1/cluster/move',
      'post /v1/cluster/split',
      'post /v1/cluster/split/plan',
      'post /v1/cluster/transfer',
      'post /v1/execute',
      'post /v1/keys/{key}/get-and-touch',
      'post /v1/keys/{key}/increment',
      'post /v1/keys/{key}/touch',
      'post /v1/tags/{tag}/invalidate',
      'post /v1/transaction',
      'put /v1/cluster/access',
      'put /v1/keys/{key}',
    ]);
  });

  // JSON can hold larger integers than the log and the messages between nodes can.
  it('limits every integer in a request to the safe range', async () => {
    const unlimited: string[] = [];
    const visit = (node, path: string) => {
      if (typeof node !== 'object' || node === null) return;
      const isLimited = [node.minimum, node.maximum].every(Number.isSafeInteger);
      if ([node.type].flat().includes('integer') && !isLimited) unlimited.push(path);
      if (node.$ref) visit(document.components.schemas[node.$ref.split('/').at(-1)], path);
      for (const [name, child] of Object.entries(node)) {
        if (name !== 'responses') visit(child, `${path} ${name}`);
      }
    };
    const document = await served();
    visit(document.paths, 'paths');
    expect(unlimited).toEqual([]);
  });

  it('names each operation once', async () => {
    const { paths } = await served();
    const names = Object.values(paths).flatMap((operations) =>
      Object.values(operations).map(({ operationId }) => operationId),
    );
    expect(new Set(names).size).toBe(names.length);
  });

  it('documents the statuses that each operation returns', async () => {
    const { paths } = await served();
    const specified = Object.entries(paths).flatMap(([path, operations]) =>
      Object.entries(operations).flatMap(([method, { responses }]) =>
        Object.keys(responses)
          .filter((status) => status !== 'default')
          .map((status) => `${method} ${path} ${status}`),
      ),
    );
    const met = new Set<string>();
    for (const [route, path, init, prepare] of requests) {
      prepare?.(rest);
      const [method = ''] = route.split(' ');
      const { status } = await requestUrl(rest.url(path), method.toUpperCase(), init);
      met.add(`${route} ${status}`);
    }
    expect([...met].sort()).toEqual(specified.sort());
  });
});

type Prepare = (rest: RestFixture) => void;
type Request = readonly [route: string, path: string, init?: RequestInit, prepare?: Prepare];

const json = (body: unknown): RequestInit => ({
  headers: { 'content-type': 'application/json' },
  body: JSON.stringify(body),
});
const key = '/v1/keys/{key}';
const hits: Prepare = (fixture) => {
  fixture.calls.adminResponse = {
    kind: 'admin',
    result: 'transferred',
    group: 0,
    term: 4,
    nodeId: 'raft1',
    clientAddress: '127.0.0.1:3001',
  };
};
const misses: Prepare = (fixture) => {
  const { run } = fixture;
  fixture.run = async (ops, options) => {
    fixture.run = run;
    const outcomes = await run(ops, options);
    return outcomes.map((one) =>
      one.kind === 'read' ? { ...one, result: { ...one.result, found: false } } : one,
    );
  };
};
const counts: Prepare = (fixture) => {
  const { run } = fixture;
  fixture.run = async (ops) => {
    fixture.run = run;
    const counted = { count: 1, ttlMs: undefined };
    return ops.map(() => ({ kind: 'written', revision: 7, found: true, isApplied: true, counted }));
  };
};
const reports: Prepare = (fixture) => {
  const { run } = fixture;
  fixture.run = async (ops) => {
    fixture.run = run;
    const previous = { value: Uint8Array.of(1), revision: 6 };
    return ops.map(() => ({
      kind: 'written',
      revision: 7,
      found: true,
      isApplied: true,
      previous,
    }));
  };
};
const transacts: Prepare = (fixture) => {
  const { run } = fixture;
  const result = encodeTransactionResult({ succeeded: true, revision: 7, results: [] });
  fixture.run = async (ops) => {
    fixture.run = run;
    return ops.map(() => ({ kind: 'written', revision: 7, found: true, isApplied: true, result }));
  };
};
const rejectsSum: Prepare = (fixture) => {
  const { run } = fixture;
  const error = new CasheError('CONDITION_FAILED', 'op 0', { outcome: 'notCommitted' });
  fixture.run = async (ops) => {
    fixture.run = run;
    return ops.map(() => ({ kind: 'failed', error }));
  };
};
const notAsWanted: Prepare = (fixture) => {
  const { run } = fixture;
  fixture.run = async (ops) => {
    fixture.run = run;
    return ops.map(() => ({ kind: 'written', revision: 7, found: true, isApplied: false }));
  };
};
const noMember: Prepare = (fixture) => {
  const message = 'no member has the id x';
  fixture.calls.adminResponse = { kind: 'admin', result: 'rejected', code: 2, outcome: 2, message };
};
const settingsAre: Prepare = ({ calls }) => {
  const { settings } = calls.status();
  if (settings === undefined) throw new Error('the fake has settings');
  calls.adminResponse = { kind: 'admin', result: 'settings', settings, revision: 1 };
};
const accessIs: Prepare = ({ calls }) => {
  const policy = { roles: [], bindings: [], tokens: [{ name: 't', sha256: '' }] };
  calls.adminResponse = { kind: 'admin', result: 'access', policy, revision: 1 };
};
const accessSet: Prepare = ({ calls }) => {
  calls.adminResponse = { kind: 'admin', result: 'accessSet', revision: 2 };
};
const accessMoved: Prepare = ({ calls }) => {
  const message = 'the policy was replaced';
  calls.adminResponse = { kind: 'admin', result: 'rejected', code: 17, outcome: 2, message };
};
const readmitted: Prepare = (fixture) => {
  fixture.calls.adminResponse = { kind: 'admin', result: 'readmitted' };
};
const replicaMoving: Prepare = (fixture) => {
  fixture.calls.adminResponse = { kind: 'admin', result: 'replicaMoving' };
};
const planned: Prepare = (fixture) => {
  const shards = [{ firstSlot: 0, lastSlot: 511, keys: 1, bytes: 80 }];
  const keyGroups = [{ patterns: 'a*', learned: true, slot: 7, keys: 1, bytes: 80 }];
  const plan = { group: 0, shards, keyGroups, observedMs: 5, failures: ['f'], warnings: [] };
  fixture.calls.adminResponse = { kind: 'admin', result: 'splitPlan', plan };
};
const merging: Prepare = (fixture) => {
  fixture.calls.adminResponse = { kind: 'admin', result: 'merging', group: 2, into: 1 };
};
const cancelling: Prepare = (fixture) => {
  fixture.calls.adminResponse = { kind: 'admin', result: 'cancelling', group: 1 };
};
const splitting: Prepare = (fixture) => {
  fixture.calls.adminResponse = { kind: 'admin', result: 'splitting', groups: [1, 2] };
};
const cordonSet: Prepare = (fixture) => {
  fixture.calls.adminResponse = { kind: 'admin', result: 'cordonSet' };
};
const removed: Prepare = (fixture) => {
  fixture.calls.adminResponse = { kind: 'admin', result: 'removed' };
};

const readmission = '/v1/cluster/members/{id}/readmit';
const someTransaction = { then: [{ op: 'delete', key: 'k' }] };
function repliesOne(fixture: RestFixture): void {
  const result = bytesOfBinary(encodeCommandResult({ replies: [':1\r\n'], missingScripts: [] }));
  fixture.run = async () => [
    { kind: 'written', revision: 1, found: true, isApplied: true, result },
  ];
}

const queried =
  (reply: (string | number)[] | null): Prepare =>
  (fixture) => {
    const { run } = fixture;
    const encoded = encodeCommandResult({ replies: [encodeReply(reply, 3)], missingScripts: [] });
    fixture.run = async (ops) => {
      fixture.run = run;
      const result = { found: true, value: bytesOfBinary(encoded), revision: 0, version: 0 };
      return ops.map(() => ({ kind: 'read', result, ageMs: 0 }));
    };
  };

const requests: readonly Request[] = [
  [`get ${key}`, '/v1/keys/k'],
  [`get ${key}`, '/v1/keys/k', { headers: { 'if-none-match': '"7"' } }],
  [`get ${key}`, '/v1/keys/k', { headers: { 'if-match': '"8"' } }],
  [`get ${key}`, '/v1/keys/k', {}, misses],
  [`head ${key}`, '/v1/keys/k'],
  [`head ${key}`, '/v1/keys/k', { headers: { 'if-none-match': '"7"' } }],
  [`head ${key}`, '/v1/keys/k', { headers: { 'if-match': '"8"' } }],
  [`head ${key}`, '/v1/keys/k', {}, misses],
  [`put ${key}`, '/v1/keys/k', { body: 'v' }],
  [`put ${key}`, '/v1/keys/k', { headers: { 'if-match': '"8"' } }, notAsWanted],
  [`post ${key}/increment`, '/v1/keys/k/increment', {}, counts],
  [`post ${key}/touch`, '/v1/keys/k/touch?no_ttl'],
  [`post ${key}/get-and-touch`, '/v1/keys/k/get-and-touch?no_ttl', {}, reports],
  [`post ${key}/get-and-touch`, '/v1/keys/k/get-and-touch?no_ttl'],
  [`get ${key}/ttl`, '/v1/keys/k/ttl'],
  [`get ${key}/ttl`, '/v1/keys/k/ttl', {}, misses],
  ['get /v1/count', '/v1/count'],
  ['delete /v1/keys', '/v1/keys?prefix=k'],
  [`put ${key}`, '/v1/keys/k', { body: 'v'.repeat(1024 * 1024 + 1) }],
  [`delete ${key}`, '/v1/keys/k', { headers: { 'if-match': '"8"' } }, notAsWanted],
  [`delete ${key}`, '/v1/keys/k'],
  ['get /v1/keys', '/v1/keys'],
  ['get /v1/watch', '/v1/watch'],
  ['get /v1/subscribe', '/v1/subscribe?channel=a', {}, endsSubscription],
  ['post /v1/batch', '/v1/batch', json({ ops: [] })],
  ['post /v1/transaction', '/v1/transaction', json(someTransaction), transacts],
  ['post /v1/transaction', '/v1/transaction', json(someTransaction), rejectsSum],
  ['post /v1/execute', '/v1/execute', json({ args: ['INCR', 'k'] }), repliesOne],
  ['post /v1/execute', '/v1/execute', json({})],
  ['post /v1/tags/{tag}/invalidate', '/v1/tags/t/invalidate'],
  ['get /v1/cluster', '/v1/cluster'],
  ['get /v1/cluster/members', '/v1/cluster/members'],
  ['get /v1/cluster/overview', '/v1/cluster/overview'],
  ['post /v1/cluster/backup', '/v1/cluster/backup'],
  ['get /v1/describe', '/v1/describe?key=k', {}, queried(['hash', 7, 3, -1])],
  ['get /v1/describe', '/v1/describe?key=k', {}, queried(null)],
  ['post /v1/cluster/members', '/v1/cluster/members', json(someNode())],
  ['post /v1/cluster/transfer', '/v1/cluster/transfer', {}, hits],
  ['post /v1/cluster/transfer', '/v1/cluster/transfer', {}, accessMoved],
  ['post /v1/cluster/move', '/v1/cluster/move', json(someMove()), noMember],
  ['post /v1/cluster/move', '/v1/cluster/move', json(someMove()), replicaMoving],
  ['post /v1/cluster/split', '/v1/cluster/split', json({ group: 0, into: 2 }), splitting],
  ['post /v1/cluster/split/plan', '/v1/cluster/split/plan', json({ group: 0 }), planned],
  ['post /v1/cluster/merge', '/v1/cluster/merge', json({ group: 2 }), merging],
  ['post /v1/cluster/cancel', '/v1/cluster/cancel', {}, cancelling],
  ['post /v1/cluster/cancel', '/v1/cluster/cancel', {}, noMember],
  ['get /v1/cluster/settings', '/v1/cluster/settings', {}, settingsAre],
  ['patch /v1/cluster/settings', '/v1/cluster/settings', json({ eviction: 'lru' })],
  ['get /v1/cluster/access', '/v1/cluster/access', {}, accessIs],
  ['put /v1/cluster/access', '/v1/cluster/access', json(somePolicy()), accessSet],
  ['put /v1/cluster/access', '/v1/cluster/access', json(somePolicy()), accessMoved],
  ['delete /v1/cluster/members/{id}', '/v1/cluster/members/x', {}, noMember],
  ['delete /v1/cluster/members/{id}', '/v1/cluster/members/x', {}, removed],
  [`post ${readmission}`, '/v1/cluster/members/x/readmit', {}, noMember],
  [`post ${readmission}`, '/v1/cluster/members/x/readmit', {}, readmitted],
  ...['cordon', 'uncordon'].flatMap((verb): readonly Request[] => {
    const route = `post /v1/cluster/members/{id}/${verb}`;
    const path = `/v1/cluster/members/x/${verb}`;
    return [
      [route, path, {}, noMember],
      [route, path, {}, cordonSet],
    ];
  }),
];

function endsSubscription({ channels }: RestFixture): void {
  const open = channels.open.bind(channels);
  channels.open = (caller, query, sink) => {
    const send = (response) => sink.send(response, () => channels.close());
    return open(caller, query, { ...sink, send });
  };
}

function somePolicy(): unknown {
  const policy = { roles: [], bindings: [], tokens: [{ name: 't' }] };
  return { policy, expected_revision: 1 };
}

function someMove(): unknown {
  return { group: 1, from: 'raft0', to: 'raft1' };
}

function someNode(): unknown {
  return { node_id: 'raft1', raft_address: '127.0.0.1:4001' };
}

describe('every error code', () => {
  const codes = Object.keys(publicCodes) as PublicCode[];

  it.each(codes)('%s occurs, with its status', async (code) => {
    const response = await provoke[code]();
    expect(response.status).toBe(publicCodes[code]);
    expect(response.text).toContain(code === 'NOT_ACCEPTABLE' ? '"error"' : `"code":"${code}"`);
    expect(response.headers.has('cashe-outcome')).toBe(true);
  });

  const query = (method: string, path: string, init: RequestInit = {}): Promise<Reply> =>
    requestUrl(rest.url(path), method, init);
  const failing = (code: Parameters<typeof failed>[0]) => (): Promise<Reply> => {
    rest.run = async () => [failed(code, code === 'UNKNOWN_OUTCOME' ? 'unknown' : undefined)];
    return query('DELETE', '/v1/keys/k');
  };

  const provoke: Readonly<Record<PublicCode, () => Promise<Reply>>> = {
    INVALID_ARGUMENT: () => query('GET', '/v1/keys/k?timeout=0'),
    UNAUTHENTICATED: () => {
      rest.principal = { code: 'UNAUTHENTICATED', outcome: 'notCommitted', message: 'who?' };
      return query('GET', '/v1/keys/k');
    },
    PERMISSION_DENIED: failing('PERMISSION_DENIED'),
    NOT_FOUND: () => {
      misses(rest);
      return query('GET', '/v1/keys/k');
    },
    UNKNOWN_ROUTE: () => query('GET', '/v2'),
    METHOD_NOT_ALLOWED: () => query('POST', '/v1/keys/k'),
    NOT_ACCEPTABLE: () => {
      const { run } = rest;
      rest.run = async (ops, options) => {
        const value = Uint8Array.of(0xff);
        const outcomes = await run(ops, options);
        return outcomes.map((one) =>
          one.kind === 'read' ? { ...one, result: { ...one.result, value } } : one,
        );
      };
      return query('GET', '/get/k');
    },
    REQUEST_TIMEOUT: () => rawResponse('GET /v1/keys/k HTTP/1.1\r\nHost: x\r\n', 100),
    ABORTED: failing('ABORTED'),
    CLUSTER_MISMATCH: failing('CLUSTER_MISMATCH'),
    PRECONDITION_FAILED: () => query('GET', '/v1/keys/k', { headers: { 'if-match': '"0"' } }),
    TOO_LARGE: failing('TOO_LARGE'),
    UNSUPPORTED_MEDIA_TYPE: () => query('POST', '/v1/batch', { body: '{}' }),
    RESOURCE_EXHAUSTED: failing('RESOURCE_EXHAUSTED'),
    HEAD_TOO_LARGE: () => query('GET', `/v1/keys/${'k'.repeat(120_000)}`),
    INTERNAL: () => {
      rest.run = () => Promise.reject(new Error('a bug'));
      return query('GET', '/v1/keys/k');
    },
    UNKNOWN_OUTCOME: failing('UNKNOWN_OUTCOME'),
    UNIMPLEMENTED: () =>
      query('PUT', '/v1/keys/k', { headers: { 'content-range': 'bytes 0-1/2' } }),
    UNAVAILABLE: failing('UNAVAILABLE'),
    DEADLINE_EXCEEDED: failing('DEADLINE_EXCEEDED'),
  };

  /** Sends a malformed or incomplete request and parses the raw response. */
  async function rawResponse(request: string, headTimeoutMs: number): Promise<Reply> {
    await rest.stop();
    await rest.start({ headTimeoutMs, requestTimeoutMs: headTimeoutMs });
    const raw = await rest.connect();
    raw.send(request);
    const [text = ''] = await raw.responses(1);
    const [head = '', body = ''] = text.split('\r\n\r\n');
    const [first = '', ...lines] = head.split('\r\n');
    const headers = new Headers(lines.map((line) => line.split(': ') as [string, string]));
    const status = Number(first.split(' ')[1]);
    return { status, headers, bytes: Buffer.from(body), text: body, json: JSON.parse(body) };
  }
});

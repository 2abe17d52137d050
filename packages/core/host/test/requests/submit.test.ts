// The server recomputes the group of every key. The client's slot map is only a hint.

import {
  Code,
  Consistency,
  deriveLimits,
  groupOfKey,
  initialSettings,
  OpsEncoder,
  Outcome,
  openPolicy,
  opFor,
  type ReadResponse,
  type WriteResponse,
} from '@cashe/codec';
import { createStore } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import { anonymous } from '../../../../server/test/support/origins.js';
import { AccessGuard, noAudit } from '../../src/access/access-guard.js';
import { hostConfig } from '../../src/host-config.js';
import type { Replica } from '../../src/replica/replica.js';
import { GroupQuotas } from '../../src/requests/group-quotas.js';
import { type SubmitContext, submitWrite } from '../../src/requests/submit.js';
import { submitRead } from '../../src/requests/submit-read.js';
import { set } from '../support/host-client.js';

const GROUPS = 3;
const context = { groupCount: GROUPS, nodeId: 'n1', nowMs: 0, crc32: () => 1 };
const settings = { ...initialSettings, valueBytesMax: 1024 };

function keyOf(group: number): string {
  for (let i = 0; ; i += 1) if (groupOfKey(`key${i}`, GROUPS) === group) return `key${i}`;
}

function contextOf(replica: Replica): SubmitContext {
  return { ...context, quotas: new GroupQuotas(replica, () => 0) };
}

function setup(): { replica: Replica; queued: string[] } {
  const queued: string[] = [];
  const replica = {
    leads: true,
    limits: deriveLimits(1024),
    config: hostConfig(),
    store: createStore({
      groupId: 0,
      groupCount: 1,
      hashSeed: 0,
      settings,
      nodes: [],
      access: openPolicy,
    }),
    access: new AccessGuard(() => openPolicy, { tlsOn: false, audit: noAudit }),
    reporter: { observed: (_ops, done) => done },
    caching: { leases: {} },
    write: () => queued.push('write') > 0,
    read: () => queued.push('read') > 0,
  };
  return { replica: replica as never as Replica, queued };
}

function write(
  keys: readonly string[],
  group: number,
): { responses: WriteResponse[]; queued: string[] } {
  const { replica, queued } = setup();
  const encoder = new OpsEncoder();
  for (const key of keys) encoder.add(set(key, 'v'));
  const numbers = { session: 1, sequence: 1, firstOutstanding: 1, remainingMs: 100 };
  const ops = encoder.finish(new Uint8Array(8));
  const responses: WriteResponse[] = [];
  const batch = { kind: 'write', transmission: 5, group, ...numbers, ops } as const;
  submitWrite(replica, contextOf(replica), batch, anonymous, (response) =>
    responses.push(response),
  );
  return { responses, queued };
}

function read(key: string, group: number) {
  const { replica, queued } = setup();
  const encoder = new OpsEncoder();
  encoder.add(opFor.get(key));
  const responses: ReadResponse[] = [];
  const wait = { remainingMs: 100 };
  const consistency = Consistency.LINEARIZABLE;
  const ops = encoder.finish(undefined);
  const batch = { kind: 'read', transmission: 6, group, ...wait, consistency, ops } as const;
  submitRead(replica, contextOf(replica), batch, anonymous, (response) => responses.push(response));
  return { responses, queued };
}

describe('a batch whose keys belong to another group', () => {
  it('is rejected as a whole before proposing, naming the right group', () => {
    const { responses, queued } = write([keyOf(1), keyOf(2)], 1);
    expect(queued).toEqual([]);
    expect(responses).toMatchObject([
      { transmission: 5, code: Code.WRONG_GROUP, outcome: Outcome.NOT_COMMITTED },
    ]);
    expect(responses[0]?.message).toBe('a key belongs to shard 2 of 3, not to 1');
  });

  it('is accepted once it is sent to the right group', () => {
    expect(write([keyOf(1), keyOf(1)], 1)).toEqual({ responses: [], queued: ['write'] });
  });

  it('is rejected for reads too', () => {
    const responses = [{ transmission: 6, code: Code.WRONG_GROUP }];
    expect(read(keyOf(2), 1)).toMatchObject({ responses, queued: [] });
  });
});

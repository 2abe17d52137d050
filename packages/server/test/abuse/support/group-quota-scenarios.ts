/**
 * Quota scenarios for a group's leader: a greedy caller fills a limit, then an honest one calls.
 */

import { Code } from '@cashe/codec';
import { type AdminCall, type AdminResponse, Quotas } from '@cashe/host';
import { expect } from '@jest/globals';
import {
  BOUND,
  fillResponses,
  misses,
  type Place,
  place,
  succeeds,
} from '../../../../core/host/test/support/bounded-group.js';
import { set } from '../../../../core/host/test/support/host-client.js';
import { HostCluster } from '../../../../core/host/test/support/host-cluster.js';
import { Watcher } from '../../../../core/host/test/support/watcher.js';
import { originOf } from '../../support/origins.js';

type Send = (rejected: (code: Code) => void) => void;

/** Sends until a call is rejected synchronously, before the node can process any of them. */
function fill(send: Send): void {
  let rejection: Code | undefined;
  for (let sent = 0; rejection === undefined && sent < 2 * BOUND; sent += 1) {
    send((code) => {
      rejection ??= code;
    });
  }
  expect(rejection).toBe(Code.BUSY);
}

/**
 * Checks that the honest client can write and read while the greedy client's pending calls fill its
 * quota.
 */
async function callsBetween(here: Place, sends: readonly Send[]): Promise<void> {
  const { leader, honest } = here;
  await honest.open(leader);
  for (const value of ['1', '2', '3']) {
    for (const send of sends) fill(send);
    expect((await honest.write(leader, [set('honest', value)])).code).toBe(Code.OK);
    for (const send of sends) fill(send);
    expect(await honest.text(leader, 'honest')).toBe(value);
  }
}

export async function writeBatches(): Promise<void> {
  const here = await place({ proposalsMax: BOUND });
  await callsBetween(here, [writing(here, 1)]);
}

export async function writeBytes(): Promise<void> {
  const here = await place({ proposalBytesMax: BOUND * 64 });
  await callsBetween(here, [writing(here, 256), writing(here, 0)]);
}

function writing({ greedy, leader }: Place, bytes: number): Send {
  const op = set('a', 'x'.repeat(bytes));
  return (rejected) => greedy.send(leader, [op], ({ code }) => rejected(code));
}

export async function readBatches(): Promise<void> {
  // A lone voter would serve the reads at once, without queueing them.
  const here = await place({ readBatchesMax: BOUND }, undefined, 1, 3);
  const { greedy, leader } = here;
  await callsBetween(here, [
    (rejected) => greedy.sendRead(leader, ['a'], ({ code }) => rejected(code)),
    requester(here, { kind: 'listMembers' }),
    requester(here, { kind: 'getSettings' }),
  ]);
}

/**
 * Sends an admin call as if another node had forwarded it. A direct call would be retried
 * internally, which would hide the rejection.
 */
function requester({ leader }: Place, call: AdminCall): Send {
  const origin = originOf('client/greedy');
  return (rejected) => {
    const requested = { kind: 'admin', call, origin, remainingMs: 5_000 } as const;
    leader.calls?.forwarded(requested, leader, (response) => {
      if (response.kind === 'admin' && response.result === 'rejected') rejected(response.code);
    });
  };
}

/** One operator repeatedly requests the removal of a node that the cluster cannot lose yet. */
export async function clusterWaits(): Promise<void> {
  const sim = await HostCluster.start({ nodes: 3 });
  const leader = await sim.waitForLeader();
  const [lost, needed] = sim.nodes.filter((node) => node !== leader);
  lost?.crash();
  const remove = (principal: string, nodeId = ''): AdminResponse[] => {
    const responses: AdminResponse[] = [];
    const call = { kind: 'removeMember', nodeId, replace: true } as const;
    leader.calls?.admin(call, originOf(principal), 20_000, (response) => responses.push(response));
    return responses;
  };
  const greedy = Array.from({ length: BOUND }, () => remove('admin/greedy', needed?.nodeId));
  await sim.time.until(() => greedy.at(-1)?.length === 1, 5_000, 'the last response');
  expect(greedy.at(-1)).toMatchObject([{ code: Code.RESOURCE_EXHAUSTED }]);
  const honest = remove('admin/honest', lost?.nodeId);
  await sim.time.until(() => honest.length > 0, 10_000, 'the response');
  expect(honest[0]?.result).toBe('removed');
}

export async function sessionCalls(): Promise<void> {
  const here = await place({ sessionCallsMax: BOUND });
  fill((rejected) => here.greedy.sendOpen(here.leader, ({ code }) => rejected(code)));
  await succeeds(here);
}

/** One caller opens sessions, without closing any, until it reaches its quota. */
export async function sessions(): Promise<void> {
  const here = await place(undefined, { sessionsMax: BOUND });
  const { greedy, leader } = here;
  const codes: Code[] = [];
  for (let count = 0; count < BOUND; count += 1) {
    greedy.sendOpen(leader, ({ code }) => codes.push(code));
  }
  await here.sim.time.until(() => codes.length === BOUND, 20_000, 'all responses');
  expect(codes).toContain(Code.RESOURCE_EXHAUSTED);
  await succeeds(here);
}

export async function sessionBytes(): Promise<void> {
  const here = await place(undefined, { sessionBytesMax: BOUND * 1024 });
  const { leader, greedy } = here;
  const sequence = await fillResponses(greedy, leader);
  await succeeds(here);
  // A resent batch still gets its cached response. Acknowledging the cached responses then frees
  // the quota.
  const again = await greedy.write(leader, misses, { sequence: 1, firstOutstanding: 1 });
  expect(again.code).toBe(Code.OK);
  const settled = await greedy.write(leader, misses, { sequence, firstOutstanding: sequence });
  expect(settled.code).toBe(Code.OK);
}

/** The greedy caller watches and changes every key, while the honest one watches a single key. */
export async function changeBytes(): Promise<void> {
  const here = await place({ changeBytesMax: BOUND * 1024 });
  const { greedy, honest, leader, sim } = here;
  const names = Array.from({ length: BOUND / 4 }, (_, at) => `greedy${at}`);
  for (const prefix of names) {
    const watcher = new Watcher(sim, { prefix }, originOf('client/greedy'));
    watcher.isHeld = true;
    watcher.start(leader);
  }
  const watcher = new Watcher(sim, { prefix: 'honest', isKey: true }, originOf('client/honest'));
  await watcher.at(leader);
  await honest.open(leader);
  for (const value of ['1', '2', '3']) {
    for (const name of names) await greedy.write(leader, [set(name, 'x'.repeat(5_000))]);
    await honest.write(leader, [set('honest', value)]);
  }
  await watcher.until(3);
  expect(watcher.gaps).toEqual([]);
}

/** The greedy watcher reads none of its events, while the honest one reads all of its own. */
export async function untakenBytes(): Promise<void> {
  const { greedy, honest, leader, sim } = await place({});
  const unsent = new Quotas('untakenBytes', () => BOUND * 1024);
  for (let count = 0; count < BOUND / 4; count += 1) {
    const watcher = new Watcher(sim, { prefix: 'greedy' }, originOf('client/greedy'));
    watcher.unsent = unsent;
    await watcher.at(leader);
    watcher.isHeld = true;
  }
  const watcher = new Watcher(sim, { prefix: 'honest', isKey: true }, originOf('client/honest'));
  watcher.unsent = unsent;
  await watcher.at(leader);
  await honest.open(leader);
  for (const value of ['1', '2', '3']) {
    await greedy.write(leader, [set('greedy', 'x'.repeat(10_000))]);
    await honest.write(leader, [set('honest', value)]);
  }
  await watcher.until(3);
  expect([watcher.gaps, unsent.total < BOUND * 1024]).toEqual([[], true]);
}

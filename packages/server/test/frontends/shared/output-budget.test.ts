import { FREE_BYTES } from '@cashe/frontend';
import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { CallOutput } from '../../../src/frontends/shared/call-output.js';
import { OutputBudget } from '../../../src/frontends/shared/output-budget.js';
import { WatchAccount } from '../../../src/frontends/shared/watch-account.js';
import { originOf } from '../../support/origins.js';

const MIB = 1024 * 1024;
const BUDGET = 16 * MIB;

function start() {
  let nowMs = 0;
  const due: (() => void)[] = [];
  const budget = new OutputBudget({
    bytesMax: () => BUDGET,
    clock: { nowMs: () => nowMs },
    scheduler: { after: (_ms, run) => void due.push(run) ?? {}, defer: (run) => due.push(run) },
  });
  const pass = (ms) => {
    nowMs += ms;
    for (let round = 0; round < 2; round++) for (const run of due.splice(0)) run();
  };
  const open = (principal = 'app') => {
    const events: string[] = [];
    const account = budget.open(originOf(principal), {
      onRoom: () => events.push('room'),
      onDropped: () => events.push('dropped'),
    });
    const read = (bytes) => {
      const isAdmitted = account.admit(bytes);
      if (isAdmitted) account.update(account.unsentBytes + bytes);
      return isAdmitted;
    };
    return { account, events, read };
  };
  const fill = () => Array.from({ length: 4 }, () => open()).filter(({ read }) => read(4 * MIB));
  let watchCount = 0;
  const watch = (principal = 'app', sentBytes = undefined) => {
    const origin = { principal, address: `192.0.2.7:${++watchCount}` };
    const watcher = { isDropped: false, take: (bytes) => account.take(origin, bytes) };
    const onDropped = () => {
      watcher.isDropped = true;
    };
    const account = new WatchAccount(budget, origin, onDropped, sentBytes);
    return Object.assign(watcher, { give: (bytes) => account.give(origin, bytes) });
  };
  return { budget, pass, open, fill, watch };
}

describe('a watcher that has stopped reading', () => {
  function stuck(watch, principal = 'app') {
    return Array.from({ length: 32 }, () => watch(principal)).filter(({ take }) => take(MIB));
  }

  it('stays while nobody needs its memory, and while only another client is over quota', () => {
    const { pass, watch } = start();
    const idle = watch('other');
    idle.take(MIB);
    pass(60_000);
    stuck(watch);
    pass(250);
    expect(idle.isDropped).toBe(false);
  });

  it('makes way for a watch of its client, if it has been stuck for longest', () => {
    const { budget, pass, watch } = start();
    const first = watch();
    first.take(MIB);
    pass(1);
    const others = stuck(watch);
    pass(1);
    pass(60_000);
    const healthy = watch();
    expect(healthy.take(MIB)).toBe(false);
    pass(250);
    expect([first, ...others].filter(({ isDropped }) => isDropped)).toEqual([first]);
    expect(healthy.take(MIB)).toBe(true);
    // Its transport reports the discarded events afterwards.
    first.give(MIB);
    expect(budget.quotas.total).toBe((others.length + 1) * MIB);
  });

  it.each([
    ['stays while its connection is busy with its other streams', 5 * MIB, 3, false],
    ['goes if its connection is idle', 0, 3, true],
    ['goes once a busy connection has had the time for all its streams', 5 * MIB, 7, true],
  ])('%s', (_, bytesPerSecond, seconds, isDropped) => {
    const { pass, watch } = start();
    let sentBytes = 100 * MIB;
    const sharing = () => watch('app', () => sentBytes);
    const [first] = stuck(sharing);
    pass(0);
    sentBytes += seconds * bytesPerSecond;
    pass(seconds * 1000);
    expect(sharing().take(MIB)).toBe(false);
    pass(0);
    expect(first.isDropped).toBe(isDropped);
  });

  it('and any other stalled reader never keep a watch or a read waiting', () => {
    const holder = fc.tuple(
      fc.boolean(),
      fc.constantFrom('a', 'b', 'c'),
      fc.integer({ min: 1, max: 6 }),
    );
    let waits = 0;
    fc.assert(
      fc.property(
        fc.array(holder, { maxLength: 30, size: 'max' }),
        fc.boolean(),
        (holders, isWatch) => {
          const { open, pass, watch } = start();
          for (const [watches, name, mibs] of holders) {
            if (watches) watch(name).take(mibs * MIB);
            else {
              const { account, read } = open(name);
              if (!read(mibs * MIB)) account.close();
            }
          }
          const attempt = isWatch ? watch('a').take : open('a').read;
          for (let sweeps = 0; !attempt(2 * MIB); sweeps++) {
            expect(sweeps).toBeLessThan(30);
            waits += 1;
            pass(250);
          }
        },
      ),
      { seed: 1, numRuns: 200 },
    );
    expect(waits).toBeGreaterThan(100);
  });
});

describe('the output budget', () => {
  it('keeps a quarter for the clients that have read all their responses', () => {
    const { open } = start();
    const ahead = open();
    while (ahead.read(MIB));
    expect(ahead.account.unsentBytes).toBe(12 * MIB);
    expect(open().read(3 * MIB)).toBe(true);
  });

  it('rejects a call at once if too many already wait for it', async () => {
    const { budget, open, fill } = start();
    fill();
    for (let count = 0; count < 1024; count++) open().read(MIB);
    const output = new CallOutput(budget, originOf('app'), { onEnded: () => undefined });
    expect(output.resize(0, MIB, true)).toBe(false);
    const room = output.room(Number.POSITIVE_INFINITY);
    expect(budget.waiters.size).toBe(1024);
    await expect(room).rejects.toThrow('unread responses fill');
  });

  it('lets one response exceed it, and still passes small ones', () => {
    const { open } = start();
    expect([open().read(8 * BUDGET), open().read(MIB), open().read(100)]).toEqual([
      true,
      false,
      true,
    ]);
  });

  it('reserves freed memory for waiting reads in their order of arrival', () => {
    const { open, fill, pass } = start();
    const [reader] = fill();
    const [first, second] = [open(), open()];
    expect([first.read(4 * MIB), second.read(MIB)]).toEqual([false, false]);
    reader.account.update(0);
    pass(0);
    expect([first.events, second.events]).toEqual([['room'], []]);
    expect([open().read(MIB), first.read(4 * MIB)]).toEqual([false, true]);
  });

  it('serves another client while one has filled it', () => {
    const { open, fill } = start();
    fill();
    expect([open().read(MIB), open('other').read(MIB)]).toEqual([false, true]);
  });

  it('drops a stalled reader only while another waits, and spares those that make progress', () => {
    const { open, fill, pass } = start();
    const readers = fill();
    pass(60_000);
    expect(readers.flatMap(({ events }) => events)).toEqual([]);
    open().account.update(MIB);
    readers[0].account.update(4 * MIB - 1);
    const waiter = open();
    waiter.read(MIB);
    pass(250);
    expect(readers.map(({ events }) => events)).toEqual([[], ['dropped'], [], []]);
    expect(waiter.events).toEqual(['room']);
  });

  it('drops the slowest readers if responses to writes overrun it', () => {
    const { budget, open, pass } = start();
    const writers = Array.from({ length: 20 }, () => open());
    for (const { account } of writers) {
      account.update(4 * MIB);
      pass(1);
    }
    expect(budget.quotas.total).toBe(28 * MIB);
    expect([writers[1].events, writers[19].events]).toEqual([['dropped'], []]);
  });

  it('stays within its limit, wakes every waiter and leaks nothing', () => {
    const step = fc.tuple(fc.nat(7), fc.nat(3), fc.integer({ min: 1, max: 6 * MIB }));
    const property = fc.property(fc.array(step, { size: 'large' }), (steps) => {
      const { budget, open, pass } = start();
      const clients = Array.from({ length: 8 }, (_, at) => open(`client${at % 3}`));
      for (const [at, action, bytes] of steps) {
        const { account, read } = clients[at];
        if (action === 0) account.update(Math.max(0, account.unsentBytes - bytes));
        else if (!account.isWaiting) read(bytes);
        expect(budget.quotas.total).toBeLessThanOrEqual(BUDGET + 7 * MIB + 8 * FREE_BYTES);
      }
      for (const _ of clients) {
        for (const { account } of clients) {
          account.update(account.unsentBytes + 1);
          account.update(0);
        }
        pass(250);
      }
      expect(clients.filter(({ account }) => account.isWaiting)).toEqual([]);
      for (const { account } of clients) account.close();
      expect([budget.quotas.total, budget.holders.size]).toEqual([0, 0]);
    });
    fc.assert(property, { seed: 38, numRuns: 60, endOnFailure: true });
  });
});

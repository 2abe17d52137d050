// Measures how long migrating slots are unavailable. Runs SlotMigration alone, on stubbed group
// states, with control ops that are applied when the test says so.
import { Code, type ControlOp } from '@cashe/codec';
import type { SlotState } from '@cashe/store';
import { beforeEach, describe, expect, it, jest } from '@jest/globals';
import { SlotMigration } from '../../src/placement/slot-migration.js';
import { SplitBudget } from '../../src/placement/split-budget.js';

type Parts = ConstructorParameters<typeof SlotMigration>[0];
type Moving = NonNullable<ReturnType<Parts['replicaOf']>>;

interface Sent {
  readonly control: ControlOp;
  readonly done: Parameters<Moving['proposeControl']>[2];
}

const SLOTS = 64;
/** The writes of a bulk load, each of which may take a revision. */
const PENDING_BYTES = 2 ** 24;
const idle = {
  taking: undefined,
  giving: undefined,
  hasStrays: false,
  room: SLOTS,
  grant: undefined,
};

// split-budget.test.ts covers the budgets.
beforeEach(() => void jest.spyOn(SplitBudget.prototype, 'prepare').mockReturnValue(true));

/** Group 1 migrates all its slots to group 2. */
class World {
  nowMs = 0;
  arrivals = 0;
  appliedBytes = 0;
  readonly keys: (Uint8Array | 'more')[] = [];
  readonly reported: unknown[] = [];
  readonly migration: SlotMigration;
  readonly #sent: Map<number, Sent[]> = new Map();
  readonly #states: Map<number, SlotState> = new Map();

  /** `overrides` replace members of every group's store. */
  constructor(overrides: object = {}) {
    for (const group of [1, 2]) this.become(group, {});
    const replicas = [0, 1, 2].map((group) => this.#replica(group));
    for (const { store } of replicas) Object.assign(store, overrides);
    const ignore = (): void => undefined;
    const log = { error: ignore, warn: ignore, debug: ignore };
    this.migration = new SlotMigration({
      clock: { nowMs: () => this.nowMs, wallMs: () => 0 },
      log: { ...log, info: (_message, fields) => this.reported.push(fields) },
      appliedBytes: () => this.appliedBytes,
      replicaOf: (group) => replicas[group],
    });
  }

  become(group: number, change: Partial<SlotState>): void {
    this.#states.set(group, { ...idle, map: new Uint16Array(SLOTS).fill(1), ...change });
  }

  /** The control ops proposed to the group since the last call. */
  sent(group: number): Sent[] {
    const sent = this.#sent.get(group) ?? [];
    this.#sent.set(group, []);
    return sent;
  }

  applied({ done }: Sent | undefined = missing, index = 0): void {
    done({ code: Code.OK, outcome: 1, message: '', index });
  }

  #replica(group: number): Moving {
    const world = this;
    const walk = {
      isBroken: false,
      get isAtEnd(): boolean {
        return world.keys.length === 0;
      },
      next: () => this.keys.shift() ?? 'end',
      takeArrivals: () => this.arrivals,
      stop: () => undefined,
    };
    const parts = [{ group: 2, first: 0, end: SLOTS }];
    const store = {
      appliedIndex: 9,
      keyView: () => ({ libraries: { version: 0 } }),
      slots: {
        count: SLOTS,
        owns: (slot: number) => world.#states.get(group)?.map[slot] === group,
        get state(): SlotState | undefined {
          return world.#states.get(group);
        },
      },
      groups: () => ({ split: { group: 1, parts } }),
      nodes: () => [],
      changingKeys: () => 0,
      walkKeys: () => walk,
      accessRevision: () => 1,
      settingsRevision: () => 1,
      stats: () => ({ revision: 7 }),
    };
    const proposeControl: Moving['proposeControl'] = (wanted, _deadlineMs, done) => {
      this.#sent.set(group, [...(this.#sent.get(group) ?? []), { control: wanted, done }]);
      return true;
    };
    const clusterClock = { stamp: (nowMs: number) => nowMs };
    const replica = {
      group,
      term: 1,
      isSettled: true,
      leads: true,
      store,
      proposeControl,
      clusterClock,
      memory: { pendingBytes: PENDING_BYTES },
      caching: { leases: { beginHandOff: () => () => undefined } },
      executor: { manyKeysAtMs: -Infinity, restMs: () => 0 },
    };
    return replica as unknown as Moving;
  }
}

const missing: Sent = {
  control: { kind: 'endSplit', group: 0 },
  done: () => {
    throw new Error('no such control op');
  },
};

function steps(sent: readonly Sent[]): string[] {
  return sent.map(({ control }) => (control.kind === 'moveSlots' ? control.step : control.kind));
}

describe('migrating slots', () => {
  it('are given up although each turn writes more keys than one step visits', () => {
    const world = new World();
    world.migration.step();
    world.applied(world.sent(2)[0], 5);
    world.keys.push(...Array(100).fill('more'), new Uint8Array(1));
    world.arrivals = 4096;
    for (let turn = 0; turn < 10; turn++) {
      world.keys.unshift(...Array(4).fill('more'));
      world.migration.step();
    }
    expect(steps(world.sent(1))).toEqual(['give']);
  });

  it.each([
    ['faster while clients write large values', 2 ** 20, 16],
    ['no faster for their own chunks', 0, 1],
  ])('are copied %s', (_, writtenBytes, chunks) => {
    const world = new World();
    world.migration.step();
    world.applied(world.sent(2)[0], 5);
    world.keys.push(...Array(100).fill(new Uint8Array(2 ** 17)));
    world.migration.step();
    world.applied(world.sent(2)[0], 6);
    world.appliedBytes += 2 ** 17 + writtenBytes;
    world.migration.step();
    expect(world.sent(2)).toHaveLength(chunks);
  });

  it('open in the turn of the last chunk, and are unavailable until then', () => {
    const world = new World();
    world.migration.step();
    const [take] = world.sent(2);
    world.applied(take, 5);
    world.keys.push(new Uint8Array(1));
    world.migration.step();
    expect(steps(world.sent(2))).toEqual(['moveKeys']);
    const [give] = world.sent(1);
    expect(steps(give ? [give] : [])).toEqual(['give']);
    // A key is written before the source group applies the control op that gives up the slots.
    world.keys.push(new Uint8Array(1));
    world.nowMs = 30;
    world.become(1, { giving: { attempt: 5, group: 2, first: 0, end: SLOTS } });
    world.applied(give);
    world.migration.step();
    const last = world.sent(2);
    expect(steps(last)).toEqual(['moveKeys', 'open']);
    expect(last[1].control.revision).toBeGreaterThan(7 + PENDING_BYTES);
    world.nowMs = 50;
    for (const one of last) world.applied(one);
    expect(world.reported).toEqual([{ from: 1, to: 2, first: 0, end: SLOTS, outOfServiceMs: 20 }]);
  });
});

describe("a predecessor's migration", () => {
  const move = { attempt: 5, group: 2, first: 0, end: SLOTS };
  const map = new Uint16Array(SLOTS).fill(2);

  it.each([
    ['is dropped in the target first', 5, { taking: { ...move, portions: 0 } }, [[], ['drop']]],
    ['returns its slots once the target has dropped them', 5, {}, [['keep'], []]],
    ['is completed if the target has opened its slots', 5, { map }, [['gone'], []]],
    ['waits until the target has applied its start', 10, {}, [[], []]],
  ])('%s', (_, attempt, target, expected) => {
    const world = new World();
    world.become(1, { map, giving: { ...move, attempt } });
    world.become(2, target);
    world.migration.step();
    expect([steps(world.sent(1)), steps(world.sent(2))]).toEqual(expected);
  });

  it('is followed by a clean-up of the keys that have left', () => {
    const world = new World();
    world.become(1, { hasStrays: true });
    world.keys.push(new Uint8Array(1));
    for (const expected of ['moveKeys', 'clean']) {
      while (world.migration.step());
      const sent = world.sent(1);
      expect(steps(sent)).toEqual([expected]);
      world.applied(sent[0]);
    }
  });
});

it.each([
  [false, []],
  [true, ['take']],
])('waits for a reused shard to reach a node unless that is cordoned: %s', (cordoned, expected) => {
  const on = (group, uids) => [...uids].map((nodeUid) => ({ group, nodeUid, leaving: false }));
  const node = (nodeUid) => ({
    nodeUid,
    cordoned: cordoned && nodeUid === 'b',
  });
  const world = new World({
    groups: () => ({ split: { id: 7, group: 1, parts: [{ group: 2, first: 0, end: SLOTS }] } }),
    nodes: () => [...'abc'].map(node),
    placement: () => [...on(1, 'ab'), ...on(2, 'ac')],
    slots: { count: 0, state: { ...idle, map: new Uint16Array(SLOTS).fill(1) } },
  });
  world.migration.step();
  expect(steps(world.sent(2))).toEqual(expected);
});

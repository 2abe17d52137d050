/**
 * Shards without Raft, which split, merge and answer watch queries and reads. A run takes
 * milliseconds, so a test can try thousands of orders of events.
 */
import {
  Code,
  decodeChangesQuery,
  decodeOps,
  decodeScanRange,
  deriveLimits,
  encodeScanPage,
  encodeWatchPart,
  slotOfKey,
} from '@cashe/codec';
import { retiredGroups, shardsOf } from '@cashe/store';
import { GroupTable } from '../../../store/test/support/groups.js';
import { isBefore } from '../../src/context/change-feed.js';
import { groupsWith, SlotHistory } from '../../src/watch/slot-history.js';

const limits = deriveLimits(1024);

export class ModelShards {
  /** Every state that the meta group has had. */
  histories = [];
  /** Each key is a counter. */
  counts = new Map();
  /** Each key's changes, in all shards. */
  #changes = new Map();
  #shards = [];
  #owners = new Map();
  /** What is left of the running split or merge. */
  #steps = [];
  #table;
  #time;
  #random;

  constructor(time, random, keys) {
    this.#time = time;
    this.#random = random;
    this.#table = new GroupTable(random.pick([1, 1, 3, 4]));
    this.#publish();
    for (const key of keys) {
      this.#owners.set(key, this.#table.state.slots[slotOfKey(key)]);
      this.counts.set(key, 0);
      this.#changes.set(key, [{ kind: 'delete' }]);
    }
  }

  get isResharding() {
    return this.#steps.length > 0;
  }

  has(key) {
    return this.#changes.get(key).at(-1).kind === 'set';
  }

  /** Whether the key was absent at some time after its first `count` changes. */
  wasAbsentSince(key, count) {
    return this.#changes.get(key).some(({ kind }, at) => at >= count && kind === 'delete');
  }

  /** A shard drops its history, so that watchers that lag get a gap. */
  forget() {
    const shard = this.#random.pick(this.#shards);
    shard.forgotten = shard.changes.splice(0).at(-1) ?? shard.forgotten;
  }

  write(key, kind = 'set') {
    const shard = this.#shards[this.#owners.get(key)];
    const version = this.counts.get(key) + 1;
    this.counts.set(key, version);
    const place = { revision: ++shard.revision, ordinal: 0, previousRevision: 0 };
    const change = { kind, key: Buffer.from(key), value: Buffer.alloc(0), version };
    shard.changes.push({ ...change, ...place, name: key });
    this.#changes.get(key).push(shard.changes.at(-1));
    for (const poll of shard.polls.splice(0)) poll();
  }

  /** Takes one step of a split or merge. */
  reshard() {
    if (this.#steps.length > 0) return this.#steps.shift()();
    const table = this.#table;
    const ranges = shardsOf(table.state);
    const at = this.#random.below(ranges.length);
    const { group } = ranges[at];
    const into = ranges[at + this.#random.pick([-1, 1])]?.group;
    const index = 10 * this.histories.length;
    if (into !== undefined && this.#random.chance(ranges.length / 5)) {
      table.merge({ group, into: this.#reportOf(into) }, index);
    } else {
      const retired = retiredGroups(table.state).filter(() => this.#random.chance(0.8));
      const reused = retired.slice(0, 1).map((one) => this.#reportOf(one));
      const control = { group, into: this.#random.pick([2, 2, 3]), nodeUids: ['n'], reused };
      table.split(control, index, [{ nodeUid: 'n' }]);
    }
    if (table.state.split === undefined) return;
    this.#publish();
    this.#steps = this.#migration(table.state.split);
  }

  /** A node that has applied the meta group's states up to `applied`. */
  node(applied) {
    const listeners = new Set();
    const node = {
      applied,
      reportedCount: 0,
      notify: () => {
        for (const listener of [...listeners]) listener();
      },
      calls: {
        slotHistory: () => this.histories[node.applied],
        groupsWith: (slot) => groupsWith(node.calls.slotHistory().groups, node.reportedCount, slot),
        onTopology: (listener) => {
          listeners.add(listener);
          return () => listeners.delete(listener);
        },
        read: (batch, _, done) => this.#later(() => this.#read(batch, done)),
        readOp: (op, done) => this.#later(() => this.#readOp(node, op, done)),
      },
    };
    return node;
  }

  #migration({ group, id = 0, parts }) {
    const source = this.#shards[group];
    const steps = parts.flatMap((part) => {
      const target = this.#shards[part.group];
      const moves = (key) => part.first <= slotOfKey(key) && slotOfKey(key) < part.end;
      const handOffs = [...this.#owners.keys()].filter(moves).map((key) => () => {
        target.revision = Math.max(target.revision, source.revision);
        this.#owners.set(key, part.group);
      });
      const begins = [target, source].map((shard) => () => Object.assign(shard, { reshard: id }));
      return [...begins, ...handOffs];
    });
    const end = () => {
      for (const one of [source, ...parts.map((part) => this.#shards[part.group])]) {
        one.settledAt = one.revision;
      }
      this.#table.end(group);
      this.#publish();
    };
    return [...steps, end];
  }

  /** A report may be from any time since the shard's last split or merge. */
  #reportOf(group) {
    const { revision, settledAt } = this.#shards[group];
    return { group, revision: this.#random.pick([settledAt, revision]) };
  }

  #publish() {
    const { state } = this.#table;
    this.histories.push(new SlotHistory(state));
    while (this.#shards.length < state.count) {
      this.#shards.push({ revision: 0, settledAt: 0, reshard: 0, changes: [], polls: [] });
    }
  }

  #read({ group, ops }, done) {
    const [{ key, value }] = decodeOps(ops, { kind: 'read', limits }).ops;
    const { after, isKey, waitMs } = decodeChangesQuery(value);
    const shard = this.#shards[group];
    const isDue = (change) => after && !isBefore(change, after) && (!isKey || change.name === key);
    let isAnswered = false;
    const poll = (mayWait = true) => {
      if (isAnswered) return;
      const isGap = after && shard.forgotten && !isBefore(shard.forgotten, after);
      const changes = isGap ? [] : shard.changes.filter(isDue);
      if (mayWait && changes.length === 0 && !isGap) return shard.polls.push(poll);
      isAnswered = true;
      const [next] = changes.splice(this.#random.pick([1, 100]));
      const positions = [{ group, revision: next?.revision ?? shard.revision + 1, ordinal: 0 }];
      const gap = isGap ? { group, reason: 'overflow' } : undefined;
      const part = encodeWatchPart({ changes, positions, gap });
      const results = [{ found: true, value: part, version: shard.reshard }];
      this.#later(() => done({ code: Code.OK, results }));
    };
    poll(waitMs > 0);
    if (!isAnswered) this.#time.after(this.#random.below(waitMs), () => poll(false));
  }

  /** Serves a get, or a page of two keys. */
  #readOp(node, op, done) {
    if (this.#random.chance(0.1)) return done(new Error('no leader'));
    // A node can read from a shard only after its leader has reported it.
    node.reportedCount = this.#shards.length;
    const start = op.kind === 'get' ? '' : Buffer.from(decodeScanRange(op.value).start).toString();
    const keys = [...this.#changes.keys()]
      .filter((key) => key.startsWith(op.key) && key >= start && this.has(key))
      .map((key) => ({ ...this.#changes.get(key).at(-1), isFolder: false }));
    const [next] = keys.splice(2);
    const result =
      op.kind === 'get'
        ? { ...keys[0], found: keys.length > 0 }
        : { value: encodeScanPage({ keys, cursor: next?.key }) };
    this.#later(() => done(result));
  }

  #later(run) {
    this.#time.after(this.#random.pick([1, 1, 1, 10, 100]), run);
  }
}

import type { StateDigest } from '@cashe/codec';
import { DIGESTS_KEPT_MAX } from '../limits.js';
import type { StoreParts } from '../store-parts.js';
import { DigestSum } from './digest-sum.js';
import { Hash64 } from './hash.js';

/** Computes the state digest, and keeps those of the last `DIGESTS_KEPT_MAX` entries in a ring. */
export class StateDigests {
  private readonly parts: StoreParts;
  private hashOfNodes: Hash64;
  private readonly scalars = new Hash64();
  private readonly indices = new Float64Array(DIGESTS_KEPT_MAX);
  private readonly highs = new Int32Array(DIGESTS_KEPT_MAX);
  private readonly lows = new Int32Array(DIGESTS_KEPT_MAX);

  constructor(parts: StoreParts) {
    this.parts = parts;
    this.hashOfNodes = parts.nodeTable.hash();
  }

  /** Must follow every change of the node table, which keeps no running sum. */
  rehashNodes(): void {
    this.hashOfNodes = this.parts.nodeTable.hash();
  }

  /** Computes the state digest from the running sums and the scalar values. */
  sum(): DigestSum {
    const { scalars } = this;
    const { accessTable, engine, genesis, sessions, settingsTable, slots } = this.parts;
    scalars.start(genesis.groupId);
    scalars.integer(engine.nowMs);
    scalars.integer(engine.revision);
    scalars.integer(engine.evictions);
    scalars.integer(engine.expiries);
    scalars.integer(engine.list.moves);
    scalars.integer(sessions.list.moves);
    scalars.integer(settingsTable.revision);
    scalars.integer(accessTable.revision);
    if (engine.restart.boundary !== 0) {
      scalars.integer(engine.restart.atMs);
      scalars.integer(engine.restart.walked);
      scalars.integer(engine.restart.boundary);
    }
    if (engine.hasLeaseMark) scalars.integer(1);
    scalars.finish();
    const sum = new DigestSum();
    sum.add(scalars);
    sum.add(engine.sum);
    sum.add(engine.tags.sum);
    sum.add(sessions.sum);
    sum.add(settingsTable.hash);
    sum.add(accessTable.hash);
    sum.add(this.hashOfNodes);
    const { declarationTable } = this.parts;
    if (declarationTable.hash !== undefined) sum.add(declarationTable.hash);
    if (engine.libraries.hash !== undefined) sum.add(engine.libraries.hash);
    if (engine.databases.isFlushing) sum.add(engine.databases.hash());
    if (engine.spans.hash !== undefined) sum.add(engine.spans.hash);
    if (!slots.isInitial) sum.add(slots.hash());
    return sum;
  }

  record(index: number): void {
    const digest = this.sum();
    const slot = index % DIGESTS_KEPT_MAX;
    this.indices[slot] = index;
    this.highs[slot] = digest.high;
    this.lows[slot] = digest.low;
  }

  /** Index 0, the state before the first entry, has no digest. */
  at(index: number): StateDigest | undefined {
    const slot = index % DIGESTS_KEPT_MAX;
    if (index < 1 || this.indices[slot] !== index) return undefined;
    return { index, high: this.highs[slot]! >>> 0, low: this.lows[slot]! >>> 0 };
  }
}

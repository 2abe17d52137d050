/**
 * A client that misuses the Session protocol to test deduplication. It sends different batches
 * under one sequence number, resends completed batches, skips numbers and sends to several nodes at
 * once. Each batch must take effect at most once, and at most one batch per sequence number.
 */

import { Code, OpsEncoder, type SessionResponse, type WriteResponse } from '@cashe/codec';
import type { Link } from '@cashe/engine';
import type { SeededRandom } from '../environment/random.js';
import type { World } from '../run/world.js';
import type { CallRecord } from './call-record.js';
import { opOf, type RunClient } from './client.js';
import { Recorder } from './recorder.js';
import { RogueBatch } from './rogue-batch.js';
import { simConnector } from './session-link.js';

/** Number of recent batches kept for resending. */
const KEPT_BATCHES = 16;
const OPEN_WAIT_MS = 1_000;
const KEYS_MAX = 3;

export class RogueClient implements RunClient {
  readonly name: string;
  readonly #world: World;
  readonly #random: SeededRandom;
  readonly #recorder: Recorder;
  readonly #links: Map<string, Link> = new Map();
  readonly #sent: Map<number, RogueBatch> = new Map();
  #kept: RogueBatch[] = [];
  #session = 0;
  /** The shard in which the session was opened. Writes prefer keys of this shard. */
  #group = 0;
  #lastSequence = 0;
  #transmission = 0;
  /**
   * The id that matches the pending OpenSession request to its response, or 0 if none is pending.
   */
  #opening = 0;
  #isStopped = false;

  constructor(world: World, name: string) {
    this.#world = world;
    this.name = name;
    this.#random = world.random.fork();
    this.#recorder = new Recorder(world, name);
  }

  get openCalls(): number {
    return this.#recorder.openCalls;
  }

  get records(): readonly CallRecord[] {
    return this.#recorder.records;
  }

  startWorkload(): void {
    const { time, swarm } = this.#world;
    time.after(this.#random.between(0, 4 * swarm.thinkMs), () => {
      if (this.#isStopped) return;
      this.#misbehave();
      this.startWorkload();
    });
  }

  stopWorkload(): void {
    this.#isStopped = true;
  }

  #misbehave(): void {
    if (this.#session === 0 || this.#random.chance(0.01)) {
      this.#open();
      return;
    }
    const old = this.#kept.length > 0 ? this.#random.pick(this.#kept) : undefined;
    const choice = this.#random.fraction();
    if (old !== undefined && choice < 0.3) {
      // Never resend a batch reported as not committed: the application may have retried it.
      if (old.mayBeSentAgain) this.#transmit(old);
    } else if (old !== undefined && choice < 0.5) {
      this.#write(old.sequence);
    } else {
      this.#lastSequence += this.#random.chance(0.03) ? 2 : 1;
      this.#write(this.#lastSequence);
    }
  }

  #open(): void {
    // Close the old session, so that in-flight and resent batches hit an unknown session.
    if (this.#session !== 0 && this.#random.chance(0.5)) {
      this.#transmission += 1;
      const close = { kind: 'close', group: this.#group, session: this.#session } as const;
      this.#link().send({ ...close, transmission: this.#transmission });
    }
    this.#group = this.#world.groups.pick(this.#random).group;
    this.#session = 0;
    this.#lastSequence = 0;
    this.#kept = [];
    this.#transmission += 1;
    this.#opening = this.#transmission;
    this.#link().send({
      kind: 'open',
      transmission: this.#transmission,
      group: this.#group,
      remainingMs: OPEN_WAIT_MS,
    });
  }

  #write(sequence: number): void {
    const { swarm, time } = this.#world;
    const waitMs = this.#random.between(swarm.deadlineMinMs, swarm.deadlineMaxMs);
    const keys = new Set(
      Array.from({ length: 1 + this.#random.below(KEYS_MAX) }, () => {
        return `k${this.#random.below(swarm.keyCount)}`;
      }),
    );
    const spec = { kind: 'set', ttlMs: 0, keepTtl: false, isStale: false } as const;
    const own = [...keys].filter((key) => this.#world.groups.ledgerOf(key).group === this.#group);
    const written = own.length > 0 ? own : [...keys];
    const records = written.map((key) => this.#recorder.begin({ ...spec, key }, waitMs));
    const encoder = new OpsEncoder();
    for (const record of records) encoder.add(opOf(record));
    const ops = encoder.finish(this.#random.bytes(8));
    const batch = new RogueBatch(this.#recorder, records, { sequence, ops, waitMs });
    this.#kept = [...this.#kept.slice(1 - KEPT_BATCHES), batch];
    time.after(waitMs, () => batch.giveUp());
    this.#transmit(batch);
    if (this.#random.chance(0.3)) this.#transmit(batch);
  }

  #transmit(batch: RogueBatch): void {
    this.#transmission += 1;
    batch.transmitted();
    this.#sent.set(this.#transmission, batch);
    const settled = this.#kept.findIndex(({ isSettled }) => !isSettled);
    const firstOpen = this.#kept[settled]?.sequence ?? batch.sequence;
    this.#link().send({
      kind: 'write',
      transmission: this.#transmission,
      group: this.#group,
      session: this.#session,
      sequence: batch.sequence,
      firstOutstanding: Math.max(1, Math.min(firstOpen, batch.sequence)),
      remainingMs: Math.floor(batch.waitMs),
      ops: batch.ops,
    });
  }

  /** Returns a connection to a random node. Followers forward requests to the leader. */
  #link(): Link {
    const { nodeId } = this.#random.pick(this.#world.nodes);
    const known = this.#links.get(nodeId);
    if (known !== undefined) return known;
    const link = simConnector(this.#world, this.name).connect(`${nodeId}:3000`, {
      onMessage: (response) => this.#onMessage(response),
      onDrain: () => undefined,
      onTopology: () => undefined,
      onClosed: () => this.#links.delete(nodeId),
    });
    this.#links.set(nodeId, link);
    const hello = { kind: 'hello', protocolVersions: [1], clusterId: '' } as const;
    link.send({ ...hello, clientName: this.name });
    return link;
  }

  #onMessage(response: SessionResponse): void {
    if (response.kind === 'session' && response.transmission === this.#opening) {
      this.#opening = 0;
      if (response.code === Code.OK) this.#session = response.session;
    }
    if (response.kind === 'write') this.#onResponse(response);
  }

  #onResponse(response: WriteResponse): void {
    const batch = this.#sent.get(response.transmission);
    this.#sent.delete(response.transmission);
    batch?.onResponse(response);
    if (response.code === Code.SESSION_UNKNOWN) this.#session = 0;
  }
}

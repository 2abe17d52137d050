/**
 * A client that counts in one key with others, and is told each sum that the log made by its call:
 * between the call and its return, and by nobody else's (R14).
 */
import type { Caller, CasheError } from '@cashe/client/core';
import { type Count, type IncrementInput, type OpPayload, opFor } from '@cashe/codec';
import { SeededRandom } from '../environment/random.js';
import { type Ledger, TRANSACTION_PREFIX } from '../reference/ledger.js';
import { SimulationFailure } from '../run/failure.js';
import type { World } from '../run/world.js';
import type { SimClient } from './client.js';

const KEY = `${TRANSACTION_PREFIX}count`;
/** Between the counts that a key may begin at, so that no two sums of a run are equal. */
const ROOM = 1_000_000;

/** How far the groups were when it was called: any of them may have the key by then (R41). */
type From = ReadonlyMap<Ledger, number>;

export class Counter {
  readonly #world: World;
  readonly #name: string;
  readonly #client: SimClient;
  readonly #random: SeededRandom;
  readonly #place: number;
  #calls = 0;
  /** As it was told last. */
  #count: Count = 0;
  #isStopped = false;

  /** `place`: which of the counters it is. */
  constructor(world: World, place: number, client: SimClient) {
    this.#world = world;
    this.#name = `counter ${place}`;
    this.#client = client;
    this.#random = new SeededRandom(100 + place);
    this.#place = place;
  }

  start(): void {
    const { time, swarm } = this.#world;
    time.after(this.#random.between(0, 8 * swarm.thinkMs), () => {
      if (!this.#isStopped) this.#call();
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  #call(): void {
    const { swarm, time } = this.#world;
    this.#calls += 1;
    const initial = (this.#calls * 16 + this.#place) * ROOM;
    const by = 1 + this.#random.below(3);
    const max = this.#random.chance(0.2) ? this.#count : undefined;
    const step = { by, initial, max, renewTtl: this.#random.chance(0.3) };
    const ttlMs = this.#random.chance(swarm.ttls) ? this.#random.pick(swarm.ttlsMs) : undefined;
    const from = new Map(this.#ledgers.map((ledger) => [ledger, ledger.index]));
    const caller: Caller = {
      deadlineMs: time.nowMs + this.#random.between(swarm.deadlineMinMs, swarm.deadlineMaxMs),
      isStale: false,
      onWritten: (_index, revision, _found, isApplied, told) => {
        this.#check({ step, revision, isApplied, from }, told);
        this.start();
      },
      onRead: () => this.#fail('it was answered as a read'),
      onFailed: (_index: number, { message }: CasheError) => {
        this.#world.trace(() => `${this.#name}: ${message}`);
        this.start();
      },
    };
    this.#client.core.submit(caller, opFor.increment(KEY, step, ttlMs), 0);
  }

  get #ledgers(): readonly Ledger[] {
    return this.#world.groups.all.map(({ ledger }) => ledger);
  }

  #check({ from, isApplied, revision, step }: Answered, told: OpPayload | undefined): void {
    const count = told?.counted?.count;
    if (count === undefined) {
      this.#fail('it was told no count');
      return;
    }
    this.#count = count;
    const isSeen = (ledger: Ledger): boolean => {
      const fromIndex = from.get(ledger) ?? 0;
      const states = ledger.timeline.states(KEY, fromIndex, ledger.index);
      if (isApplied) {
        // What was there before the call is not by it.
        return states.slice(1).some((state) => {
          return state?.value === String(count) && state.revision === revision;
        });
      }
      return states.some((state) => Number(state?.value ?? step.initial) === count);
    };
    if (this.#ledgers.some(isSeen)) return;
    const how = isApplied ? `counted ${count} @${revision}` : `found ${count}`;
    this.#fail(`was told that it ${how}, which it did not`);
  }

  #fail(what: string): void {
    this.#world.fail(new SimulationFailure('safety', `${this.#name} ${what}`));
  }
}

interface Answered {
  readonly step: IncrementInput;
  readonly revision: number;
  readonly isApplied: boolean;
  readonly from: From;
}

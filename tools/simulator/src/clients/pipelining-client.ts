/**
 * An SDK client that does not await its calls, and aims them at the slots that a split is moving.
 * Meanwhile it counts keys, because the pages of a count change its routes too. `OwnWrites` checks
 * the order of its calls.
 */
import { isTransitSlot, opFor } from '@cashe/codec';
import type { World } from '../run/world.js';
import { SimClient } from './client.js';

const CALL_GAP_MS = 1;
const IDLE_MS = 10;
/** Between migrations the client makes a few calls, so that its session is open for the next. */
const IDLE_TURNS_PER_CALL = 7;
const WAIT_MS = 3_000;
/** Keeps the history of a key small enough for the linearizability checker. */
const OPEN_CALLS_MAX = 24;
/** How long the client keeps using a key after the import of its slot has ended. */
const LINGER_MS = 40;

export class PipeliningClient extends SimClient {
  readonly #world: World;
  /** The number of pending calls on each key. */
  readonly #open: Map<string, number> = new Map();
  #key = 'o0';
  #untilMs = 0;
  #turns = 0;
  #isCounting = false;
  #isStopped = false;

  constructor(world: World, name: string, endpoints: readonly string[]) {
    super(world, name, endpoints, endpoints.length);
    this.#world = world;
  }

  override startWorkload(): void {
    const { time } = this.#world;
    if (this.#isStopped) return;
    this.#aim();
    const isActive = time.nowMs < this.#untilMs;
    if (isActive && !this.#isCounting) this.#count();
    const key = this.#key;
    const open = this.#open.get(key) ?? 0;
    this.#turns += 1;
    const isDue = isActive || this.#turns % IDLE_TURNS_PER_CALL === 0;
    if (isDue && open < (isActive ? OPEN_CALLS_MAX : 1)) {
      const kind = this.#turns % 5 === 0 ? 'get' : 'set';
      const spec = { kind, key, ttlMs: 0, keepTtl: false, isStale: false } as const;
      this.#open.set(key, open + 1);
      this.call([spec], WAIT_MS, () => this.#open.set(key, (this.#open.get(key) ?? 1) - 1));
    }
    time.after(isActive ? CALL_GAP_MS : IDLE_MS, () => this.startWorkload());
  }

  override stopWorkload(): void {
    this.#isStopped = true;
  }

  /** Chooses a key in the slots that some shard is importing. */
  #aim(): void {
    const { groups, time } = this.#world;
    const target = groups.all.find(({ ledger }) => ledger.taking !== undefined)?.ledger;
    if (target === undefined) return;
    // A transit slot may have none of these keys.
    const numberMax = isTransitSlot(target.taking!.first) ? 20 : Infinity;
    let key = this.#key;
    for (let number = 0; !target.takes(key); number += 1) {
      if (number === numberMax) return;
      key = `o${number}`;
    }
    this.#key = key;
    this.#untilMs = time.nowMs + LINGER_MS;
  }

  #count(): void {
    const done = (): void => {
      this.#isCounting = false;
    };
    const deadlineMs = this.#world.time.nowMs + WAIT_MS;
    this.#isCounting = true;
    const caller = { deadlineMs, isStale: false, onRead: done, onWritten: done, onFailed: done };
    this.core.submit(caller, opFor.count('none', {}), 0);
  }
}

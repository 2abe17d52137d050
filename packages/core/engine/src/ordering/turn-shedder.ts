/**
 * Sheds the writes that wait for earlier calls. See docs/internals/requests.md#overload.
 *
 * Transactions across shards take turns with invalidations and with other writes on their keys, and
 * the later calls wait with them. Each turn takes several round trips, so turns finish hardly
 * faster than new calls arrive, and a backlog that only just meets its deadlines would never
 * shrink.
 *
 * Once one of these writes fails for lack of time, the client sheds those that have used a quarter
 * of their time, until the wait is shorter than that.
 */
import { RESERVE_SHARE_MAX } from '@cashe/codec';
import type { OpCall } from '../calls/op-call.js';
import type { Wait } from './wait-list.js';

/** Turns can end in quick succession, so an overload ends only after this long without shedding. */
const CALM_MS_MIN = 250;
/** Writes whose timeout exceeds this multiple of a failed write's timeout are not shed. */
const TIMEOUT_FACTOR_MAX = 2;

export class TurnShedder {
  /** The transactions that had used over half of their timeout when they were sent. */
  readonly #late = new WeakMap<OpCall, Wait>();
  /** Writes with a timeout up to this are shed. It is 0 while there is no overload. */
  #timeoutMsMax = 0;
  #isDue = false;
  #shedAtMs = -Infinity;
  #committedAtMs = -Infinity;

  released(wait: Wait, nowMs: number): void {
    if (wait.call.isCoordinated && wait.atShareMs(1 / 2) < nowMs) this.#late.set(wait.call, wait);
  }

  /** Reports that a transaction or an invalidation, which had been sent, has settled. */
  turnEnded(call: OpCall, nowMs: number): void {
    const late = this.#late.get(call);
    if (call.outcome === 'committed') this.#committedAtMs = nowMs;
    else if (late !== undefined) this.#overloaded(late);
    this.#isDue = this.#timeoutMsMax > 0;
  }

  /**
   * A timeout means overload only if a turn committed in the second half of the wait. Otherwise the
   * cause is an outage.
   */
  expired(wait: Wait): void {
    if (wait.call.isWrite && this.#committedAtMs > wait.atShareMs(1 / 2)) this.#overloaded(wait);
  }

  get isDue(): boolean {
    return this.#isDue;
  }

  /** Returns the writes to shed: those that have waited for over a quarter of their timeout. */
  choose(waits: readonly Wait[], nowMs: number): OpCall[] {
    const late = waits.filter(
      (wait) =>
        wait.call.isWrite &&
        wait.timeoutMs <= this.#timeoutMsMax &&
        wait.atShareMs(1 - RESERVE_SHARE_MAX) < nowMs,
    );
    this.#isDue = false;
    if (late.length > 0) this.#shedAtMs = nowMs;
    else if (nowMs - this.#shedAtMs >= CALM_MS_MIN) this.#timeoutMsMax = 0;
    return late.map(({ call }) => call);
  }

  #overloaded({ timeoutMs }: Wait): void {
    this.#timeoutMsMax = Math.max(this.#timeoutMsMax, TIMEOUT_FACTOR_MAX * timeoutMs);
    this.#isDue = true;
  }
}

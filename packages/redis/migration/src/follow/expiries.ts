/**
 * Sends expiries as times on the cluster's clock. A TTL would start only when the cluster runs the
 * write, and so grow by the time that the write has waited in a queue.
 */
import { type CommandArgs, listOf, unitOf } from '@cashe/codec';
import type { Destination } from '../destination/destination.js';

const SAMPLE_EVERY_MS = 5000;
const FIRST_SAMPLES = 3;

/** The writes may have PEXPIRE, HSETEX with PX, and HSETEX with a PXAT on this machine's clock. */
export function withAbsoluteExpiries(destination: Destination): Destination {
  const clock = new ClusterClock(destination);
  return {
    ...destination,
    write: async (unit, database, key) => {
      const [nowMs, unixMs] = [performance.now(), Date.now()];
      const offsetMs = await clock.offsetMs();
      const after = (ttlMs: number): string => String(Math.floor(nowMs + offsetMs + ttlMs));
      const converted = (args: CommandArgs): CommandArgs => {
        if (args[0] === 'PEXPIRE') return ['PEXPIREAT', args[1]!, after(Number(args[2]))];
        if (args[0] !== 'HSETEX') return args;
        return args.toSpliced(
          2,
          2,
          'PXAT',
          after(Number(args[3]) - (args[2] === 'PX' ? 0 : unixMs)),
        );
      };
      return destination.write({ ...unit, commands: unit.commands.map(converted) }, database, key);
    },
  };
}

class ClusterClock {
  readonly #destination: Destination;
  #offsetMs = Number.NEGATIVE_INFINITY;
  #sampledAtMs = Number.NEGATIVE_INFINITY;
  #sampling: Promise<number> | undefined;

  constructor(destination: Destination) {
    this.#destination = destination;
  }

  /** A lower bound of the cluster's Unix time minus `performance.now()`. */
  offsetMs(): Promise<number> | number {
    if (performance.now() - this.#sampledAtMs < SAMPLE_EVERY_MS) return this.#offsetMs;
    this.#sampling ??= this.#sample().finally(() => {
      this.#sampling = undefined;
    });
    return this.#sampling;
  }

  async #sample(): Promise<number> {
    for (let left = Number.isFinite(this.#offsetMs) ? 1 : FIRST_SAMPLES; left > 0; left--) {
      const sentAtMs = performance.now();
      const reply = await this.#destination.write(unitOf(['TIME']), 0, '');
      const [seconds, micros] = listOf(reply ?? null).map(Number);
      // If the cluster does not tell its time, this machine's is the best guess.
      const timeMs = seconds === undefined ? Date.now() : 1000 * seconds + (micros ?? 0) / 1000;
      const leastMs = timeMs - performance.now();
      // An earlier, closer bound stays, unless the clock has been set back since.
      this.#offsetMs =
        this.#offsetMs > timeMs - sentAtMs ? leastMs : Math.max(this.#offsetMs, leastMs);
    }
    this.#sampledAtMs = performance.now();
    return this.#offsetMs;
  }
}

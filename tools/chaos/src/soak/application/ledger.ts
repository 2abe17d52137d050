/**
 * Records how often each write of one kind may have taken effect. Totals would not do, because a
 * lost write could hide behind a repeated one, or behind one with an unknown outcome.
 */

/** What a client's behaviour reveals about its writes. */
export interface Outcomes {
  isNotCommitted(error: unknown): boolean;
  /** Increases whenever the client sends its unanswered writes again, as new ones. */
  resends(): number;
}

const examplesMax = 3;

export class Ledger {
  readonly name: string;
  readonly #outcomes: Outcomes;
  readonly #bounds: { min: number; max: number }[] = [];

  constructor(name: string, outcomes: Outcomes) {
    this.name = name;
    this.#outcomes = outcomes;
  }

  get size(): number {
    return this.#bounds.length;
  }

  /** Runs a write, which must leave evidence of its id each time it takes effect. */
  async record(write: (id: number) => Promise<unknown>): Promise<void> {
    const bounds = { min: 0, max: 1 };
    const resendsBefore = this.#outcomes.resends();
    try {
      await write(this.#bounds.push(bounds) - 1);
      bounds.min = 1;
    } catch (error) {
      if (this.#outcomes.isNotCommitted(error)) bounds.max = 0;
      throw error;
    } finally {
      bounds.max += this.#outcomes.resends() - resendsBefore;
    }
  }

  /** Returns the violations. Each tally has the counts by id of one part of an atomic write. */
  check(...tallies: readonly ReadonlyMap<number, number>[]): string[] {
    if (!this.#bounds.some(({ min }) => min > 0)) return [`${this.name}: no write succeeded`];
    const wrong = this.#bounds.flatMap(({ min, max }, id) => {
      const counts = tallies.map((tally) => tally.get(id) ?? 0);
      const isRight = counts.every((count) => count === counts[0] && count >= min && count <= max);
      return isRight ? [] : [`write ${id} counts ${counts.join(' and ')}, not ${min} to ${max}`];
    });
    if (wrong.length === 0) return [];
    return [`${this.name}: ${wrong.length} wrong; ${wrong.slice(0, examplesMax).join('; ')}`];
  }
}

/** Migrates the slots below `end` from one store to another, step by step. */
import { Code, formatVersionOf, type Settings, SLOT_COUNT } from '@cashe/codec';
import type { KeyWalk } from '../../src/index.js';
import { Driver } from './driver.js';

export class Migration {
  readonly source: Driver;
  readonly target: Driver;
  sentBytes = 0;
  formatMax = 0;
  readonly #end: number;
  #walk: KeyWalk | undefined;
  #attempt = 0;
  #portions = 0;

  constructor(settings: Partial<Settings> = { eviction: 'noeviction' }, end: number = SLOT_COUNT) {
    this.#end = end;
    this.source = new Driver(settings);
    this.target = new Driver(settings, { groupId: 1 });
    for (const driver of [this.source, this.target]) driver.session = driver.open();
  }

  get isAtEnd(): boolean {
    return this.#walk!.isAtEnd;
  }

  begin(): void {
    this.#attempt = this.target.machine.appliedIndex + 1;
    this.#move('take');
    this.#walk = this.source.machine.walkKeys({
      isWanted: (slot) => slot < this.#end,
      keysOnly: false,
    });
  }

  copy(visitsMax?: number): Code {
    const keys = this.#walk!.next(this.source.clusterTimeMs, visitsMax);
    if (typeof keys === 'string') return Code.OK;
    const attempt = this.#attempt;
    const control = { kind: 'moveKeys', attempt, portion: this.#portions++, keys } as const;
    this.sentBytes += keys.length;
    this.formatMax = Math.max(this.formatMax, formatVersionOf(control));
    return this.target.control(control).code;
  }

  stop(): void {
    this.#walk!.stop();
  }

  /** Makes the source stop serving the slots. */
  give(): void {
    const move = { group: 1, first: 0, end: this.#end, attempt: this.#attempt };
    this.source.control({ kind: 'moveSlots', step: 'give', ...move, portions: 0, revision: 0 });
  }

  /** Copies the rest and opens the slots. */
  finish(): Code {
    while (!this.isAtEnd) this.copy();
    return this.#move('open');
  }

  #move(step: 'take' | 'open'): Code {
    const { revision } = this.source.machine.stats();
    const range = { group: 0, first: 0, end: this.#end };
    const progress = { attempt: this.#attempt, portions: this.#portions, revision };
    return this.target.control({ kind: 'moveSlots', step, ...range, ...progress }).code;
  }
}

/**
 * Checks the rules of docs/reference/configuration.md#changing-a-running-cluster from outside. It
 * knows only what the operator gave each start, how the start ended, and when a value changed.
 */
import { fail } from '../run/failure.js';

export const OPTIONS = ['entriesMax', 'defaultTtlMs', 'access'] as const;
export type Option = (typeof OPTIONS)[number];
/** For `access`, the number names a policy, and 0 is the open one. */
export type Values = Readonly<Record<Option, number>>;

interface Start {
  readonly nodeId: string;
  readonly given: Partial<Values>;
  /** The start has a policy without its tokens, which is not in `given`. */
  readonly isPartial: boolean;
  /** The options to which the operator may have given another value on this node before. */
  readonly edited: readonly Option[];
  /** The options whose value no node has had before. */
  readonly fresh: readonly Option[];
  /** The states of the options when it began. */
  readonly before: Readonly<Record<Option, Readonly<Counts>>>;
  hasStopped: boolean;
}

interface Counts {
  changes: number;
  commands: number;
  /** The number of commands that a start has certainly caught up with. */
  caughtUp: number;
}

interface OptionState extends Counts {
  value: number;
  /** Whether the value comes from a command, and no start has had it since. */
  isCommanded: boolean;
  readonly everGiven: Set<number>;
  readonly everServed: Set<number>;
  readonly everInEffect: Set<number>;
  readonly everApplied: Set<number>;
  /** By node, the values of which one is the last that it accepted. A crash leaves several. */
  readonly lastGiven: Map<string, readonly number[]>;
}

const byOption = <T>(make: (option: Option) => T): Record<Option, T> =>
  Object.fromEntries(OPTIONS.map((option) => [option, make(option)])) as Record<Option, T>;

export class ConfigurationCheck {
  readonly #states: Record<Option, OptionState>;
  /** The starts whose request may still reach the log, which includes those that crashed. */
  readonly #open: Set<Start> = new Set();
  #edits: { readonly what: string; readonly authors: readonly Start[] }[] = [];
  readonly #isOrderly: boolean;

  /**
   * In an orderly run, the file never returns to a value, and each edit reaches the cluster before
   * the next one is made. Otherwise a late copy of an edit can look like a rollback to it.
   */
  constructor(initial: Values, nodeIds: readonly string[], isOrderly: boolean) {
    this.#isOrderly = isOrderly;
    this.#states = byOption((option) => {
      const value = initial[option];
      const counts = { changes: 0, commands: 0, caughtUp: 0 };
      const first = (): Set<number> => new Set([value]);
      const lastGiven = new Map(nodeIds.map((nodeId) => [nodeId, [value]]));
      const past = { everGiven: first(), everServed: first(), everInEffect: first(), lastGiven };
      return { ...counts, ...past, value, isCommanded: false, everApplied: new Set<number>() };
    });
  }

  get values(): Values {
    return byOption((option) => this.#states[option].value);
  }

  hasServedWith(option: Option, value: number): boolean {
    return this.#states[option].everServed.has(value);
  }

  begin(nodeId: string, given: Partial<Values>, isPartial: boolean): Start {
    const [edited, fresh]: [Option[], Option[]] = [[], []];
    for (const [option, value, state] of this.#among(given)) {
      const last = state.lastGiven.get(nodeId) ?? [Number.NaN];
      if (last.some((one) => one !== value)) edited.push(option);
      if (!state.everGiven.has(value)) fresh.push(option);
      state.everGiven.add(value);
      state.lastGiven.set(nodeId, [...last, value]);
    }
    const before = byOption((option) => ({ ...this.#states[option] }));
    const start = { nodeId, given, isPartial, edited, fresh, before, hasStopped: false };
    this.#open.add(start);
    this.#noteCatchingUp();
    return start;
  }

  /** Call this once for each entry of the meta group, with the values after it. */
  applied(values: Values, isEdit: boolean): void {
    for (const [option, value, state] of this.#among(values)) {
      if (value === state.value) continue;
      if (isEdit) this.#checkEdit(option, value);
      else state.commands += 1;
      state.changes += 1;
      state.value = value;
      state.isCommanded = !isEdit;
      state.everInEffect.add(value);
    }
    this.#noteCatchingUp();
  }

  /** A command that sets the policy counts as a change, even if the policy stays the same. */
  policyWasSet(): void {
    this.#states.access.commands += 1;
    this.#states.access.changes += 1;
  }

  served(start: Start): void {
    for (const [option, value, state] of this.#among(start.given)) {
      state.lastGiven.set(start.nodeId, [value]);
      state.everServed.add(value);
      if (!start.fresh.includes(option)) continue;
      const { caughtUp, changes, commands } = start.before[option];
      if (state.changes === changes && state.value === value) state.caughtUp = commands;
      const mayYield = option !== 'access' && state.commands > caughtUp;
      if (mayYield || state.everInEffect.has(value)) continue;
      fail(`${start.nodeId} serves, but its edit of ${option} to ${value} has not taken effect`);
    }
    this.#open.delete(start);
  }

  stopped(start: Start, message: string): void {
    start.hasStopped = true;
    this.#open.delete(start);
    const mayConflict = this.#states.access.commands > start.before.access.caughtUp;
    if (start.isPartial || (mayConflict && start.edited.includes('access'))) return;
    fail(`${start.nodeId} stops without a conflicting policy: ${message}`);
  }

  /** Call this once all starts have ended, and no request of a crashed one is left. */
  settled(): void {
    const orphan = this.#edits.find(({ authors }) => authors.every((one) => one.hasStopped));
    if (orphan !== undefined) fail(`${orphan.what}, although its node stopped`);
    this.#edits = [];
    this.#open.clear();
  }

  #checkEdit(option: Option, value: number): void {
    const state = this.#states[option];
    const what = `a start has changed ${option} from ${state.value} to ${value}`;
    const authors = this.#startsWith(option, value).filter((one) => one.edited.includes(option));
    if (authors.length === 0) fail(`${what}, although nobody has edited a node to that`);
    if (state.isCommanded) fail(`${what}, which overrides a command`);
    if (state.everApplied.has(value) && this.#isOrderly) fail(`${what} for the second time`);
    state.everApplied.add(value);
    this.#edits.push({ what, authors });
  }

  /** An unchanged policy does not catch up: a command may have revoked what the next edit adds. */
  #noteCatchingUp(): void {
    for (const [option, value, state] of this.#among(this.values)) {
      const counts = (start: Start): boolean =>
        option !== 'access' || start.edited.includes(option);
      if (this.#startsWith(option, value).some(counts)) state.isCommanded = false;
    }
  }

  #startsWith(option: Option, value: number): Start[] {
    return [...this.#open].filter(({ given }) => given[option] === value);
  }

  #among(values: Partial<Values>): (readonly [Option, number, OptionState])[] {
    return OPTIONS.flatMap((option) => {
      const value = values[option];
      return value === undefined ? [] : [[option, value, this.#states[option]] as const];
    });
  }
}

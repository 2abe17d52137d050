/** A clock and timers that go on when a test of the application turns on fake timers. */
const timeouts = holderOf(globalThis, ['setTimeout', 'clearTimeout']);
const ticks = holderOf(process, ['nextTick']);

interface Timers {
  nowMs(): number;
  nextTick(run: () => void): void;
  /** Returns a function that cancels the timer. */
  after(delayMs: number, run: () => void, isAwaited?: boolean): () => void;
}

export const realTimers: Timers = {
  nowMs: () => process.uptime() * 1_000,
  nextTick: (run) => ticks.nextTick(run),
  after(delayMs, run, isAwaited) {
    const { clearTimeout, setTimeout } = timeouts;
    const timer = setTimeout(run, delayMs);
    if (!isAwaited) timer.unref();
    return () => clearTimeout(timer);
  },
};

/**
 * Copies the functions, unless they are faked already, as with Jest's `enableGlobally`. Such copies
 * would never fire once a test has returned to real timers.
 */
function holderOf<Name extends string, Owner extends Record<Name, { readonly name: string }>>(
  owner: Owner,
  names: readonly Name[],
): Pick<Owner, Name> {
  const isFaked = names.some((name) => 'clock' in owner[name] || owner[name].name !== name);
  if (isFaked) return owner;
  return Object.fromEntries(names.map((name) => [name, owner[name]])) as Pick<Owner, Name>;
}

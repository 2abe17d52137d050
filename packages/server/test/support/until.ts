const POLL_MS = 2;
/** Long enough that only a condition that will never hold times out, even on a busy machine. */
const TIMEOUT_MS = 60_000;

/** Waits for a condition. On timeout, the error names `what`. */
export function until(
  holds: () => boolean | Promise<boolean>,
  what = 'a condition',
): Promise<void> {
  const giveUpMs = performance.now() + TIMEOUT_MS;
  return new Promise((resolve, reject) => {
    const check = async (): Promise<void> => {
      if (await holds()) resolve();
      else if (performance.now() > giveUpMs) throw new Error(`waited in vain for ${what}`);
      else poll();
    };
    const poll = (): unknown => setTimeout(() => check().catch(reject), POLL_MS);
    poll();
  });
}

/** Waits until `read` has returned the same value in many polls in a row, and returns that. */
export async function untilSteady(read: () => number, polls = 150): Promise<number> {
  let [last, repeats] = [read(), 0];
  await until(() => {
    const value = read();
    repeats = value === last ? repeats + 1 : 0;
    last = value;
    return repeats >= polls;
  }, 'a value to stop changing');
  return last;
}

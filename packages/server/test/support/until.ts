const POLL_MS = 2;
/** Long enough that only a condition that will never hold times out, even on a busy machine. */
const TIMEOUT_MS = 60_000;

/** Waits for a condition. On timeout, the error names `what`. */
export async function until(
  holds: () => boolean | Promise<boolean>,
  what = 'a condition',
): Promise<void> {
  const giveUpMs = performance.now() + TIMEOUT_MS;
  do {
    if (performance.now() > giveUpMs) throw new Error(`waited in vain for ${what}`);
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  } while (!(await holds()));
}

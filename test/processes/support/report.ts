/** Prints a measurement that the test does not assert on. */
export function report(what: string, metric: string): void {
  process.stdout.write(`${what}: ${metric}\n`);
}

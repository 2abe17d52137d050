/** Prints a measurement that the test does not assert on. */
export function report(what: string, figure: string): void {
  process.stdout.write(`${what}: ${figure}\n`);
}

/**
 * Gives each test its own fixture and storage medium. A test that has timed out keeps running for a
 * while, and must not change the next test's files.
 */
import { it } from '@jest/globals';

interface Disposable {
  dispose(): void;
}

export type BenchTest<Bench> = (
  name: string,
  body: (bench: Bench) => Promise<void>,
  timeoutMs?: number,
) => void;

export function testsWith<Bench extends Disposable>(make: () => Promise<Bench>): BenchTest<Bench> {
  return (name, body, timeoutMs) => {
    const run = async (): Promise<void> => {
      const bench = await make();
      try {
        await body(bench);
      } finally {
        bench.dispose();
      }
    };
    it(name, run, timeoutMs);
  };
}

import { afterAll } from '@jest/globals';
import { IoPool } from '../../src/net/threads/pool.js';

const count = Number(process.env['TEST_IO_THREADS'] ?? 0);
const failures: unknown[] = [];
const ignore = (): void => undefined;
const log = { error: (...line) => failures.push(line), warn: ignore, info: ignore, debug: ignore };

/** With TEST_IO_THREADS, the threads that all fixtures of a test file share. */
export const testThreads: IoPool | undefined = count === 0 ? undefined : new IoPool({ count, log });

afterAll(async () => {
  await testThreads?.close();
  if (failures.length > 0) throw new Error(JSON.stringify(failures));
});

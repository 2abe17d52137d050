/** The SDK as commands use it: one client per command, one deadline for everything. */
import { CasheError, connect } from '@cashe/client';
import type { OpenKv } from '../commands/keys/kv-commands.js';
import { CommandError, exitCodeOf } from '../program/exit-codes.js';
import { someoneListens } from './listening.js';

export const openKv: OpenKv = async ({ endpoints, timeoutMs, token, tls }) => {
  const deadlineMs = performance.now() + timeoutMs;
  await someoneListens(endpoints);
  const cashe = await explained(
    connect({
      endpoints,
      values: 'bytes',
      token,
      tls,
      connectTimeoutMs: timeoutMs,
      closeTimeoutMs: 500,
      clientName: 'cashe-cli',
    }),
  );
  return {
    call: (make) => {
      const leftMs = Math.ceil(deadlineMs - performance.now());
      return explained(make(cashe, { timeoutMs: Math.max(1, leftMs) }));
    },
    callEach: (make) => explained(make(cashe, { timeoutMs })),
    close: () => cashe.close(),
  };
};

/** The SDK rejects with nothing but CasheError; anything else is a bug and stays what it is. */
async function explained<T>(call: Promise<T>): Promise<T> {
  try {
    return await call;
  } catch (error) {
    if (!(error instanceof CasheError)) throw error;
    const exitCode = exitCodeOf(error.code, error.outcome === 'unknown');
    throw new CommandError(exitCode, error.message, { cause: error });
  }
}

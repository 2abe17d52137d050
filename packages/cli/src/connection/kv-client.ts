/** Opens the SDK client for a key command, with one deadline for connecting and calling. */
import { CasheError, connect } from '@cashe/client';
import type { OpenKv } from '../commands/keys/kv-commands.js';
import { CommandError, exitCodeOf, exitCodes } from '../program/exit-codes.js';
import { requireListener } from './listening.js';
import { withTlsHint } from './tls-hint.js';
import { unlessTlsMismatch } from './tls-mismatch.js';

export const openKv: OpenKv = async ({ endpoints, timeoutMs, token, tls }) => {
  const deadlineMs = performance.now() + timeoutMs;
  await requireListener(endpoints);
  const connecting = explained(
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
  const cashe = await unlessTlsMismatch(connecting, { endpoints, timeoutMs, token, tls }).catch(
    (error: Error) => {
      if (!(error instanceof CasheError)) throw error;
      connecting.then((late) => late.close()).catch(() => undefined);
      throw new CommandError(exitCodes.unavailable, withTlsHint(error.message));
    },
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

/** Converts a CasheError to a CommandError. Any other error is a bug and is rethrown unchanged. */
async function explained<T>(call: Promise<T>): Promise<T> {
  try {
    return await call;
  } catch (error) {
    if (!(error instanceof CasheError)) throw error;
    const exitCode = exitCodeOf(error.code, error.outcome === 'unknown');
    // A command's error can quote a key, or be any text of a script.
    const message = error.replyCode === undefined ? withTlsHint(error.message) : error.message;
    throw new CommandError(exitCode, message, { cause: error });
  }
}

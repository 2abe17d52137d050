/** Opens the SDK client for a key command, with one deadline for connecting and calling. */
import { type Cashe, CasheError, connect } from '@cashe/client';
import type { OpenKv } from '../commands/keys/kv-commands.js';
import { CommandError, exitCodeOf, exitCodes } from '../program/exit-codes.js';
import type { CallOptions } from './call-options.js';
import { requireListener } from './listening.js';
import { tlsHint, withTlsHint } from './tls-hint.js';

/** How long connecting may take before the endpoints are checked for a TLS misconfiguration. */
const TLS_CHECK_AFTER_MS = 200;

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
  const cashe = await unlessTlsMismatch(connecting, { endpoints, timeoutMs, token, tls });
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

/**
 * Waits for the connection, but fails early if the TLS flags match none of the nodes. The SDK would
 * otherwise retry until its timeout.
 */
function unlessTlsMismatch(
  connecting: Promise<Cashe<'bytes'>>,
  options: CallOptions,
): Promise<Cashe<'bytes'>> {
  return new Promise((resolve, reject) => {
    const settled = new AbortController();
    const check = async (): Promise<void> => {
      const mismatch = await findTlsMismatch(options, settled.signal);
      if (mismatch === undefined || settled.signal.aborted) return;
      reject(new CommandError(exitCodes.unavailable, withTlsHint(mismatch)));
      await (await connecting).close();
    };
    const timer = setTimeout(() => check().catch(() => undefined), TLS_CHECK_AFTER_MS);
    void connecting.then(resolve, reject).finally(() => {
      clearTimeout(timer);
      settled.abort();
    });
  });
}

/** Returns a TLS error if some endpoint reports one and no endpoint can be used. */
async function findTlsMismatch(
  options: CallOptions,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { connectAdmin } = await import('@cashe/client/admin');
  const admin = await connectAdmin(options);
  const results = await Promise.all(
    options.endpoints.map((endpoint) =>
      admin.status({}, { endpoint, retry: false, signal }).then(
        () => '',
        (error: Error) => error.message,
      ),
    ),
  );
  admin.close();
  const failures = results.filter((message) => !message.includes('ECONNREFUSED'));
  return failures.every((message) => tlsHint(message) !== undefined) ? failures[0] : undefined;
}

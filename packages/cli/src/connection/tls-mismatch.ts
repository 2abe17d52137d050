/** The SDK retries until its timeout, which cannot help if the TLS flags match no node. */
import type { CallOptions } from './call-options.js';
import { tlsHint } from './tls-hint.js';

/** How long the work may take before the endpoints are checked. */
const CHECK_AFTER_MS = 200;

/** Settles like `work`, or earlier with the SDK's error for a TLS misconfiguration. */
export function unlessTlsMismatch<T>(work: Promise<T>, options: CallOptions): Promise<T> {
  return new Promise((resolve, reject) => {
    const settled = new AbortController();
    const check = async (): Promise<void> => {
      const mismatch = await findTlsMismatch(options, settled.signal);
      if (mismatch !== undefined) reject(mismatch);
    };
    const timer = setTimeout(() => check().catch(() => undefined), CHECK_AFTER_MS);
    void work.then(resolve, reject).finally(() => {
      clearTimeout(timer);
      settled.abort();
    });
  });
}

/** Returns a TLS error if some endpoint reports one and no endpoint can be used. */
async function findTlsMismatch(
  options: CallOptions,
  signal: AbortSignal,
): Promise<Error | undefined> {
  const { connectAdmin } = await import('@cashe/client/admin');
  const admin = await connectAdmin(options);
  const results = await Promise.all(
    options.endpoints.map((endpoint) =>
      admin.status({}, { endpoint, retry: false, signal }).then(
        () => undefined,
        (error: Error) => error,
      ),
    ),
  );
  admin.close();
  const failures = results.filter((error) => !error?.message.includes('ECONNREFUSED'));
  return failures.every((error) => error && tlsHint(error.message)) ? failures[0] : undefined;
}

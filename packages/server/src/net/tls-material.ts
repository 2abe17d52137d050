/**
 * Loads a node's certificate files and reloads them when they change. New handshakes use the new
 * files. If those are invalid, the previous ones stay in use.
 */
import { readFile, stat } from 'node:fs/promises';
import { duplexPair } from 'node:stream';
import { connect, type SecureContext, TLSSocket } from 'node:tls';
import { decodePem, TextInputError } from '@cashe/codec';
import type { Logger, Scheduler, TimerHandle } from '@cashe/host';
import { errorCode, errorText } from '../system/errors.js';
import { chainEndMs, DAY_MS, daysLeftIfDue, type Validity } from './certificate-expiry.js';
import { checkedBundle, type TlsBundle, type TlsFiles, TlsMaterialError } from './tls-bundle.js';

interface TlsMaterialOptions {
  readonly files: TlsFiles;
  /** The certificate must name this node. */
  readonly nodeId: string;
  /**
   * Who verifies certificates against the CA file: other nodes (the default), or only this
   * node, which then requires one of every client or not.
   */
  readonly verifies?: 'peers' | 'everyClient' | 'optionally';
  readonly log: Logger;
  readonly scheduler: Scheduler;
  /** Interval at which the files are checked for changes. */
  readonly pollMs?: number;
}

interface LoadedBundle extends TlsBundle {
  /** Why the node's own chain does not verify against its CA file, if it does not. */
  readonly chainError: string | undefined;
}

/**
 * The files are polled, not watched. File system events do not work on network file systems,
 * inotify watches can run out, and symlink swaps, as Kubernetes does them, are easily missed.
 */
const POLL_MS = 1_000;
/** A larger file is assumed not to be a certificate. */
const FILE_BYTES_MAX = 1024 * 1024;

export class TlsMaterial {
  readonly #options: TlsMaterialOptions;
  readonly #listeners = new Set<(bundle: TlsBundle) => void>();
  readonly #timers: readonly TimerHandle[];
  #current: LoadedBundle;
  /** Fingerprint of the files when they were last loaded successfully. */
  #loadedFingerprint: string;
  /** Fingerprint of the files when loading last failed, to detect a second failure in a row. */
  #failedFingerprint = '';
  #loadError: string | undefined;
  /** The days left at each certificate's last warning, which is repeated when they change. */
  readonly #warnedDays = new WeakMap<Validity, number>();
  #isChecking = false;
  #isClosed = false;

  private constructor(
    options: TlsMaterialOptions,
    bundle: LoadedBundle,
    loadedFingerprint: string,
  ) {
    this.#options = options;
    this.#current = bundle;
    this.#loadedFingerprint = loadedFingerprint;
    const { scheduler, pollMs = POLL_MS } = options;
    this.#timers = [
      scheduler.every(pollMs, () => void this.#check()),
      scheduler.every(DAY_MS, () => this.#warnOfOldList()),
    ];
    this.#warnOfExpiry();
    this.#warnOfOldList();
    this.#warnOfChains();
  }

  /**
   * Loads the files and starts polling them. Rejects with a TlsMaterialError that names a bad file.
   */
  static async load(options: TlsMaterialOptions): Promise<TlsMaterial> {
    const seen = await fingerprint(options.files);
    return new TlsMaterial(options, await readBundle(options, true), seen);
  }

  get current(): TlsBundle {
    return this.#current;
  }

  /**
   * When the certificate in use stops working, in Unix ms. If the CA file does not verify it, the
   * node's clients rely on other CA certificates, whose expiry is unknown.
   */
  get notAfterMs(): number {
    const { chain, chainError, notAfterMs } = this.#current;
    return chainError === undefined ? chainEndMs(chain) : notAfterMs;
  }

  get chain(): readonly Validity[] {
    return this.#current.chain;
  }

  /** Why the changed files on disk failed to load; undefined if no failure has been reported. */
  get problem(): string | undefined {
    return this.#loadError;
  }

  /** Calls `listener` after each reload. Returns a function that unsubscribes. */
  onChange(listener: (bundle: TlsBundle) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  close(): void {
    this.#isClosed = true;
    for (const timer of this.#timers) timer.cancel();
    this.#listeners.clear();
  }

  async #check(): Promise<void> {
    this.#warnOfExpiry();
    if (this.#isChecking) return;
    this.#isChecking = true;
    try {
      await this.#compare();
    } catch (error) {
      this.#options.log.error('certificate files not compared', { reason: errorText(error) });
    } finally {
      this.#isChecking = false;
    }
  }

  async #compare(): Promise<void> {
    const seen = await fingerprint(this.#options.files);
    if (this.#isClosed) return;
    if (seen === this.#loadedFingerprint) {
      this.#forgetError();
      return;
    }
    let bundle: LoadedBundle | undefined;
    let reason = '';
    try {
      bundle = await readBundle(this.#options, this.#current.chainError !== undefined);
    } catch (error) {
      reason = errorText(error);
    }
    const isUnchanged = seen === (await fingerprint(this.#options.files));
    // If the files changed during the read, the next poll reads them again.
    if (!isUnchanged || this.#isClosed) return;
    if (bundle === undefined) this.#keep(seen, reason);
    else this.#adopt(seen, bundle);
  }

  #adopt(seen: string, bundle: LoadedBundle): void {
    this.#loadedFingerprint = seen;
    this.#forgetError();
    const before = this.#current;
    if (isSame(before, bundle)) return;
    this.#current = bundle;
    const { log, files } = this.#options;
    const { serialNumber, notAfterMs } = bundle;
    const notAfter = new Date(notAfterMs).toISOString();
    log.info('certificate files read again', { file: files.certFile, serialNumber, notAfter });
    this.#warnOfExpiry();
    this.#warnOfOldList();
    this.#warnOfChains();
    for (const listener of [...this.#listeners]) listener(bundle);
  }

  /**
   * Keeps using the old certificate after a failed reload. The error is reported only if the next
   * poll finds the same files, because a certificate and its key are not replaced atomically.
   * Loading is retried on every poll, because a certificate that is not valid yet may become valid.
   */
  #keep(seen: string, error: string): void {
    if (this.#failedFingerprint !== seen) {
      this.#failedFingerprint = seen;
      this.#loadError = undefined;
      return;
    }
    if (this.#loadError === error) return;
    this.#loadError = error;
    const inUse = `until ${new Date(this.notAfterMs).toISOString()}`;
    this.#options.log.error('new certificate files not used: the old ones stay', {
      reason: error,
      valid: inUse,
    });
  }

  #forgetError(): void {
    this.#failedFingerprint = '';
    this.#loadError = undefined;
  }

  /** An out-of-date revocation list is still enforced; it only causes a warning. */
  #warnOfOldList(): void {
    const { log, files } = this.#options;
    const { nextUpdateMs = Number.POSITIVE_INFINITY } = this.#current.revocations ?? {};
    if (nextUpdateMs > Date.now()) return;
    const nextUpdate = new Date(nextUpdateMs).toISOString();
    log.warn('the revocation list is out of date', { file: files.crlFile, nextUpdate });
  }

  /**
   * Warns if peers reject this node's chain, and of intermediate CAs whose root is missing from
   * the CA file. Neither is an error: the node may have no peers, and those CAs may be unused.
   */
  #warnOfChains(): void {
    const { log, files } = this.#options;
    const { chainError, isRevoked } = this.#current;
    const reason = isRevoked
      ? `${files.crlFile} revokes ${files.certFile} or one of its CAs`
      : chainError;
    if (reason !== undefined) log.warn('no other node can connect to this node', { reason });
    for (const subject of this.#current.rootlessCas) {
      log.warn('intermediate CA without its root', { file: files.caFile, subject });
    }
  }

  #warnOfExpiry(): void {
    const { log } = this.#options;
    for (const member of this.#current.chain) {
      const daysLeft = daysLeftIfDue(member, Date.now());
      if (daysLeft === undefined || daysLeft === this.#warnedDays.get(member)) continue;
      this.#warnedDays.set(member, daysLeft);
      const { file, subject, notAfterMs } = member;
      const fields = { file, subject, notAfter: new Date(notAfterMs).toISOString(), daysLeft };
      if (daysLeft < 0) log.error('a certificate in use has expired', fields);
      else log.warn('a certificate expires soon', fields);
    }
  }
}

/**
 * Reads and validates the certificate files. Rejects with a TlsMaterialError. With `isLenient`, a
 * chain that does not verify is accepted if the node can still serve: it has no peers, and some
 * client can connect, without a certificate or with one from another CA in the file.
 */
async function readBundle(options: TlsMaterialOptions, isLenient: boolean): Promise<LoadedBundle> {
  const { files, nodeId, verifies = 'peers' } = options;
  const { certFile, keyFile, caFile, crlFile } = files;
  const [cert, key, ca, crl] = await Promise.all([
    readPem(certFile, nodeId),
    readPem(keyFile, nodeId),
    readPem(caFile, nodeId),
    crlFile === undefined ? undefined : readPem(crlFile),
  ]);
  const bundle = checkedBundle({ cert, key, ca, crl }, files, nodeId, Date.now());
  const chainError = (await verifyChain(bundle.context, files)) ?? anchorError(bundle);
  const canServe = verifies === 'optionally' || (verifies === 'everyClient' && bundle.hasValidRoot);
  if (chainError !== undefined && !(isLenient && canServe)) throw new TlsMaterialError(chainError);
  return { ...bundle, chainError };
}

async function readPem(file: string, nodeId?: string): Promise<Buffer> {
  try {
    const { size } = await stat(file);
    if (size <= FILE_BYTES_MAX) return Buffer.from(decodePem(await readFile(file)));
  } catch (error) {
    if (error instanceof TextInputError) throw new TlsMaterialError(error.describe(file));
    const isGenerated = nodeId !== undefined && /^(\.\/)?certs\/[^/]+\.(crt|key)$/.test(file);
    const hint =
      isGenerated && errorCode(error) === 'ENOENT'
        ? `; for development, create it with: CASHE_NODES=${nodeId} ./gen.sh certs`
        : '';
    throw new TlsMaterialError(`${file} cannot be read: ${errorText(error)}${hint}`);
  }
  throw new TlsMaterialError(`${file} is larger than ${FILE_BYTES_MAX / 2 ** 20} MiB`);
}

/** A fingerprint that changes whenever a file is written, replaced or its symlink is swapped. */
async function fingerprint({ certFile, keyFile, caFile, crlFile }: TlsFiles): Promise<string> {
  const files = [certFile, keyFile, caFile, ...(crlFile === undefined ? [] : [crlFile])];
  const fingerprints = await Promise.all(files.map(fingerprintOf));
  return fingerprints.join(' ');
}

async function fingerprintOf(file: string): Promise<string> {
  try {
    const { dev, ino, size, mtimeMs, ctimeMs } = await stat(file);
    return [dev, ino, size, mtimeMs, ctimeMs].join('/');
  } catch (error) {
    return errorCode(error) ?? errorText(error);
  }
}

function isSame(one: TlsBundle, other: TlsBundle): boolean {
  const names = ['cert', 'key', 'ca', 'crl'] as const;
  return names.every((name) => {
    const [before, after] = [one[name], other[name]];
    return before === after || (after !== undefined && before?.equals(after) === true);
  });
}

/**
 * Verifies a node's certificate chain the way its peers and clients will: by a TLS handshake.
 *
 * Runs a handshake of the node with itself, in memory. This catches every rule that OpenSSL applies
 * to a chain (trust anchor, validity of each CA, path length, name constraints) without repeating
 * the rules here. Resolves to the reason if the chain is not valid.
 */
async function verifyChain(
  secureContext: SecureContext,
  files: TlsFiles,
): Promise<string | undefined> {
  const [serverSide, clientSide] = duplexPair();
  const server = new TLSSocket(serverSide, { isServer: true, secureContext });
  // Skip the host name check: this node cannot know which names clients will use to reach it.
  const client = connect({
    socket: clientSide,
    secureContext,
    rejectUnauthorized: true,
    checkServerIdentity: () => undefined,
  });
  try {
    await new Promise((resolve, reject) => {
      server.on('error', reject);
      client.on('error', reject).once('secureConnect', resolve);
    });
    return undefined;
  } catch (error) {
    return chainErrorText(error, files);
  } finally {
    client.destroy();
    server.destroy();
  }
}

/** The handshake does not notice that an intermediate CA has expired if it is the trust anchor. */
function anchorError({ chain }: TlsBundle): string | undefined {
  const expired = chain.find(({ notAfterMs }) => notAfterMs < Date.now());
  return expired && `the CA ${JSON.stringify(expired.subject)} in ${expired.file} has expired`;
}

function chainErrorText(error: unknown, { certFile, caFile }: TlsFiles): string {
  if (errorCode(error) === 'UNABLE_TO_GET_ISSUER_CERT') {
    return (
      `${caFile} contains the intermediate CA that signed ${certFile}, but not its root CA; ` +
      'add that root to the file, or trust the intermediate CA alone by removing all other roots ' +
      '(see "Trusted CAs" in docs/operating/tls.md)'
    );
  }
  return `the chain from ${certFile} to the CA in ${caFile} is not valid: ${errorText(error)}`;
}

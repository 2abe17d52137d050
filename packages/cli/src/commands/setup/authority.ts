/**
 * The CA of a cluster's directory. `ca.crt` lists the trusted CAs, and `ca.key` belongs to the one
 * that signs. A rotation adds `ca.next.key`, and later moves the former CA to `retired/`. No key of
 * a CA is ever overwritten or deleted, and an interrupted step can be repeated.
 */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { errorText } from '@cashe/server/calls';
import { createFile, moveFile, replaceFile } from '@cashe/server/files';
import { RevocationListError, readRevocationLists } from '@cashe/server/operator';
import { readPemFile } from '../../connection/call-options.js';
import { fail, namesIn, PUBLIC_MODE, readText } from './setup-files.js';
import { newAuthority, type Signer } from './x509.js';

/** Returns at least one certificate. */
export function readCertificates(file: string): X509Certificate[] {
  const text = String(readPemFile(file));
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g);
  if (blocks === null) fail(`${file} ${text.trim() ? 'holds no PEM certificate' : 'is empty'}`);
  try {
    return blocks.map((block) => new X509Certificate(block));
  } catch (error) {
    return fail(`${file} is damaged: ${errorText(error)}`);
  }
}

export function isSignedBy(certificate: X509Certificate, ca: X509Certificate): boolean {
  return certificate.checkIssued(ca) && certificate.verify(ca.publicKey);
}

export class Authority {
  readonly file: string;
  readonly #directory: string;
  readonly #keyFile: string;
  readonly #nextKeyFile: string;
  readonly #retired: string;

  constructor(directory: string) {
    this.#directory = directory;
    this.file = join(directory, 'ca.crt');
    this.#keyFile = join(directory, 'ca.key');
    this.#nextKeyFile = join(directory, 'ca.next.key');
    this.#retired = join(directory, 'retired');
  }

  get exists(): boolean {
    return existsSync(this.file) || existsSync(this.#keyFile);
  }

  /** The next step of the rotation in progress. */
  get pendingStep(): 'switch' | 'finish' | undefined {
    if (existsSync(this.#nextKeyFile)) return 'switch';
    return this.#unretired().length < this.trusted().length ? 'finish' : undefined;
  }

  trusted(): X509Certificate[] {
    if (this.exists) return readCertificates(this.file);
    return fail(`${this.#directory} has no CA; pass --dir, or run cashe cert create-ca`);
  }

  signer(keyFile: string = this.#keyFile): Signer {
    const trusted = this.trusted();
    const key = readKey(keyFile);
    const certificate = trusted.findLast((one) => one.ca && one.checkPrivateKey(key));
    if (certificate === undefined) fail(`${keyFile} is not the key of a CA in ${this.file}`);
    return { certificate, key };
  }

  async create(): Promise<void> {
    if (this.exists) fail(`${this.#directory} already has a CA; see cashe cert rotate-ca`);
    if (namesIn(join(this.#directory, 'hosts')).length > 0) {
      fail(`${this.file} is missing; restore it, because the hosts would not trust a new CA`);
    }
    const { cert, key } = await newAuthority();
    createFile(this.#keyFile, key);
    createFile(this.file, cert, PUBLIC_MODE);
  }

  async addNext(): Promise<void> {
    const { cert, key } = await newAuthority();
    replaceFile(this.file, [...this.trusted(), cert].join(''), PUBLIC_MODE);
    createFile(this.#nextKeyFile, key);
  }

  /** Retires every other CA. That needs no key, so a rotation also replaces a lost one. */
  switchToNext(): void {
    const next = this.signer(this.#nextKeyFile).certificate;
    const former = this.trusted().filter((one) => one.fingerprint256 !== next.fingerprint256);
    // `openssl ca`, which writes the revocation list, pairs ca.key with the first certificate.
    replaceFile(this.file, [next, ...former].join(''), PUBLIC_MODE);
    const base = join(this.#retired, `ca-${new Date().toISOString().replace(/[-:.]/g, '')}`);
    if (former.length > 0) createFile(`${base}.crt`, former.join(''), PUBLIC_MODE);
    if (existsSync(this.#keyFile)) moveFile(this.#keyFile, `${base}.key`);
    moveFile(this.#nextKeyFile, this.#keyFile);
  }

  /** Fails if the nodes would then reject the revocation list. */
  distrustRetired(): void {
    const remaining = this.#unretired();
    const list = join(this.#directory, 'ca.crl');
    try {
      if (existsSync(list)) readRevocationLists(Buffer.from(readText(list)), remaining);
    } catch (error) {
      if (!(error instanceof RevocationListError)) throw error;
      fail(
        `nodes with tls.crl could not start after this step: ${list} ${error.message}; ` +
          'write it again with the new CA (openssl ca -gencrl, see "Revocation" in ' +
          'docs/operating/tls.md), and repeat cashe cert rotate-ca finish',
      );
    }
    replaceFile(this.file, remaining.join(''), PUBLIC_MODE);
  }

  /** Copies the trusted CAs and any revocation list to the directories that need them. */
  distribute(): void {
    const at = (...path: string[]): string => join(this.#directory, ...path);
    const hosts = namesIn(at('hosts')).map((id) => at('hosts', id));
    const trusted = this.trusted().join('');
    for (const target of [...hosts, at('prometheus')].filter((path) => existsSync(path))) {
      replaceFile(join(target, 'ca.crt'), trusted, PUBLIC_MODE);
    }
    for (const target of existsSync(at('ca.crl')) ? hosts : []) {
      replaceFile(join(target, 'ca.crl'), readText(at('ca.crl')), PUBLIC_MODE);
    }
  }

  #unretired(): X509Certificate[] {
    const retired = namesIn(this.#retired)
      .filter((name) => name.endsWith('.crt'))
      .flatMap((name) => readCertificates(join(this.#retired, name)));
    return this.trusted().filter(({ raw }) => !retired.some((one) => one.raw.equals(raw)));
  }
}

function readKey(file: string): KeyObject {
  const pem = String(readPemFile(file));
  try {
    return createPrivateKey(pem);
  } catch {
    return fail(`${file} holds no private key in PEM form without a passphrase`);
  }
}

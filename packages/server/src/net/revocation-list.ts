/**
 * Parses PEM certificate revocation lists (RFC 5280, section 5), as written by `openssl ca
 * -gencrl`. OpenSSL's own check during the handshake is not used: it rejects every client once a
 * list is out of date, and it does not cover connections that are already open.
 *
 * Node.js cannot list the serial numbers, and `X509Crl` of @peculiar/x509 parses all entries at
 * once. By default it rejects a list of a few thousand. With a higher limit it takes ten times as
 * long as the DER reader below, and a reload would block the event loop beyond an election timeout.
 * It also needs `reflect-metadata`, which changes a global of an embedding application.
 */
import { verify, type X509Certificate } from 'node:crypto';
import type { Chain } from './certificate-chain.js';

/** A revocation list is invalid. The caller puts the file name before the message. */
export class RevocationListError extends Error {
  override readonly name = 'RevocationListError';
}

/** The set of revoked certificates, keyed by `revocationKeys`. */
export class RevocationList {
  /** The earliest nextUpdate of the lists, in Unix ms; Infinity if none has one. */
  readonly nextUpdateMs: number;
  readonly #revoked: ReadonlySet<string>;

  constructor(revoked: ReadonlySet<string>, nextUpdateMs: number) {
    this.#revoked = revoked;
    this.nextUpdateMs = nextUpdateMs;
  }

  keys(): Iterable<string> {
    return this.#revoked;
  }

  has(certificate: string): boolean {
    return this.#revoked.has(certificate);
  }
}

/**
 * Identifies each certificate of a chain by serial number and issuer. The issuer's name comes from
 * its own certificate, because those that it signs may spell the name in another letter case.
 */
export function revocationKeys(chain: Chain): readonly string[] {
  return chain.map((one, at) => `${one.serialNumber} ${chain[at + 1]?.subject ?? one.issuer}`);
}

const listPattern = /-----BEGIN X509 CRL-----([^-]*)-----END X509 CRL-----/g;

/** Throws a RevocationListError unless every list is well-formed and signed by one of the CAs. */
export function readRevocationLists(
  pem: Buffer,
  authorities: readonly X509Certificate[],
): RevocationList {
  const revoked = new Set<string>();
  let nextUpdateMs = Number.POSITIVE_INFINITY;
  const text = pem.toString('latin1');
  const blocks = [...text.matchAll(listPattern)];
  if (/(BEGIN|END) X509 CRL/.test(text.replace(listPattern, ''))) {
    throw new RevocationListError('holds a revocation list that is cut off or damaged');
  }
  if (blocks.length === 0) throw new RevocationListError('holds no revocation list in PEM form');
  for (const [, base64 = ''] of blocks) {
    const list = readList(Buffer.from(base64, 'base64'));
    const authority = authorities.find((one) => isSignedBy(list, one));
    if (authority === undefined) {
      throw new RevocationListError('holds a revocation list that no CA in use signed');
    }
    nextUpdateMs = Math.min(nextUpdateMs, list.nextUpdateMs);
    for (const serial of list.serials) revoked.add(`${serial} ${authority.subject}`);
  }
  return new RevocationList(revoked, nextUpdateMs);
}

interface SignedList {
  readonly signed: Buffer;
  readonly signature: Buffer;
  /** The signature's hash algorithm; null if the key type implies it (Ed25519). */
  readonly hash: string | null;
  readonly serials: readonly string[];
  readonly nextUpdateMs: number;
}

/** Hash algorithms by the hex-encoded DER of the signature algorithm's OID. */
const hashes: ReadonlyMap<string, string | null> = new Map([
  ['2a864886f70d01010b', 'sha256'],
  ['2a864886f70d01010c', 'sha384'],
  ['2a864886f70d01010d', 'sha512'],
  ['2a8648ce3d040302', 'sha256'],
  ['2a8648ce3d040303', 'sha384'],
  ['2a8648ce3d040304', 'sha512'],
  ['2b6570', null],
]);

const INTEGER = 0x02;
const SEQUENCE = 0x30;
const UTC_TIME = 0x17;
const GENERALIZED_TIME = 0x18;

function readList(bytes: Buffer): SignedList {
  try {
    const [body, algorithm, signature] = childrenOf(derElement(bytes, 0));
    const [id] = algorithm === undefined ? [] : childrenOf(algorithm);
    const hash = hashes.get(id?.content.toString('hex') ?? '');
    if (body === undefined || signature === undefined || hash === undefined) {
      throw new RangeError('unsupported signature algorithm');
    }
    // Drop the optional version, then skip the algorithm, issuer and thisUpdate fields.
    const parts = childrenOf(body).filter(({ tag }) => tag !== INTEGER);
    const rest = parts.slice(3);
    const next = rest.find(({ tag }) => tag === UTC_TIME || tag === GENERALIZED_TIME);
    const entries = rest.find(({ tag }) => tag === SEQUENCE);
    return {
      signed: body.whole,
      // A BIT STRING's first byte is the number of unused bits, which is 0 here.
      signature: signature.content.subarray(1),
      hash,
      serials: entries === undefined ? [] : childrenOf(entries).map(serialOf),
      nextUpdateMs: next === undefined ? Number.POSITIVE_INFINITY : timeOf(next),
    };
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw new RevocationListError(`holds a revocation list that cannot be read: ${error.message}`);
  }
}

/** Formats the serial number like X509Certificate: upper-case hex, without a leading sign byte. */
function serialOf(entry: DerElement): string {
  const [serial] = childrenOf(entry);
  if (serial?.tag !== INTEGER) throw new RangeError('an entry has no serial number');
  const { content } = serial;
  const digits = content[0] === 0 && content.length > 1 ? content.subarray(1) : content;
  return digits.toString('hex').toUpperCase();
}

function timeOf({ tag, content }: DerElement): number {
  const text = content.toString('latin1');
  const full =
    tag === GENERALIZED_TIME ? text : `${Number(text.slice(0, 2)) < 50 ? 20 : 19}${text}`;
  const iso = full.replace(/^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/, '$1-$2-$3T$4:$5:$6Z');
  const timeMs = Date.parse(iso);
  if (Number.isNaN(timeMs)) throw new RangeError('invalid timestamp');
  return timeMs;
}

function isSignedBy(
  { hash, signed, signature }: SignedList,
  { publicKey }: X509Certificate,
): boolean {
  try {
    return verify(hash, signed, publicKey, signature);
  } catch {
    // The key's type does not match the signature algorithm.
    return false;
  }
}

// A minimal DER (X.690) reader, sufficient for certificate revocation lists.

interface DerElement {
  readonly tag: number;
  /** The element including its tag and length. */
  readonly whole: Buffer;
  readonly content: Buffer;
}

const LENGTH_BYTES_MAX = 4;

/** Reads the DER element at `start`. Throws a RangeError if it is malformed or truncated. */
function derElement(bytes: Buffer, start: number): DerElement {
  const tag = byteAt(bytes, start);
  const first = byteAt(bytes, start + 1);
  let contentStart = start + 2;
  let length = first;
  if (first >= 0x80) {
    const lengthBytes = first - 0x80;
    if (lengthBytes < 1 || lengthBytes > LENGTH_BYTES_MAX)
      throw new RangeError('invalid DER length');
    length = 0;
    for (let at = 0; at < lengthBytes; at += 1)
      length = length * 256 + byteAt(bytes, contentStart++);
  }
  const end = contentStart + length;
  if (end > bytes.length) throw new RangeError('truncated DER data');
  return { tag, whole: bytes.subarray(start, end), content: bytes.subarray(contentStart, end) };
}

/** Returns the elements of a SEQUENCE or SET. */
function childrenOf({ content }: DerElement): readonly DerElement[] {
  const children: DerElement[] = [];
  for (let at = 0; at < content.length; ) {
    const child = derElement(content, at);
    children.push(child);
    at += child.whole.length;
  }
  return children;
}

function byteAt(bytes: Buffer, at: number): number {
  const byte = bytes[at];
  if (byte === undefined) throw new RangeError('truncated DER data');
  return byte;
}

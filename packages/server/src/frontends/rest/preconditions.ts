/**
 * Conditional requests (RFC 9110, section 13). The entity tag of a value is its revision. Values
 * have no modification date, so If-Modified-Since and If-Unmodified-Since are ignored.
 */
import type { IncomingHttpHeaders } from 'node:http';
import type { FastifyInstance } from 'fastify';
import { invalidArgument, refused } from '../shared/failure.js';
import { rejectedByHttp } from './status.js';

/** What the store can check atomically with a write. */
interface StoreCondition {
  readonly ifAbsent?: boolean;
  readonly ifPresent?: boolean;
  readonly ifRevision?: number;
}

interface Written {
  readonly isApplied: boolean;
  /** If the write was not applied: the revision of the current value, 0 if there is none. */
  readonly revision: number;
}

const entityTags = /(?:W\/)?"[^"]*"/g;
const ownTag = /^"([1-9][0-9]{0,15})"$/;
/** No value has this revision, so a write that requires it only reports the current one. */
export const impossibleRevision: number = Number.MAX_SAFE_INTEGER;
const attemptsMax = 16;

/** If-Match uses the strong comparison: a weak tag never matches. `revision` 0: no value. */
export function passesIfMatch(header: string | undefined, revision: number): boolean {
  if (header === undefined) return true;
  return revision > 0 && (header === '*' || tagsOf(header).includes(etagOf(revision)));
}

/** If-None-Match uses the weak comparison. */
export function passesIfNoneMatch(header: string | undefined, revision: number): boolean {
  if (header === undefined || revision === 0) return true;
  const etag = etagOf(revision);
  return header !== '*' && !tagsOf(header).some((tag) => tag === etag || tag === `W/${etag}`);
}

function passes(headers: IncomingHttpHeaders, revision: number): boolean {
  return (
    passesIfMatch(headers['if-match'], revision) &&
    passesIfNoneMatch(headers['if-none-match'], revision)
  );
}

/**
 * Runs `write` under the request's preconditions. The common ones take a single store operation.
 * For the others, a first attempt reports the current revision, which needs no read permission, and
 * the write is then conditional on that revision.
 */
export async function writeConditionally<Result extends Written>(
  headers: IncomingHttpHeaders,
  write: (condition: StoreCondition) => Promise<Result>,
): Promise<Result> {
  const simple = simpleCondition(headers);
  if (simple !== undefined) return write(simple);
  let result = await write({ ifRevision: impossibleRevision });
  for (let attempt = 0; !result.isApplied && passes(headers, result.revision); attempt += 1) {
    if (attempt === attemptsMax) {
      throw refused('UNAVAILABLE', 'the value kept changing while the precondition was checked');
    }
    const { revision } = result;
    result = await write(revision === 0 ? { ifAbsent: true } : { ifRevision: revision });
  }
  return result;
}

function simpleCondition(headers: IncomingHttpHeaders): StoreCondition | undefined {
  const { 'if-match': match, 'if-none-match': noneMatch } = headers;
  requireTagList('if-match', match);
  requireTagList('if-none-match', noneMatch);
  if (match === undefined) {
    if (noneMatch === undefined) return {};
    return noneMatch === '*' ? { ifAbsent: true } : undefined;
  }
  if (noneMatch !== undefined) return undefined;
  if (match === '*') return { ifPresent: true };
  const revision = Number(ownTag.exec(match)?.[1]);
  return Number.isSafeInteger(revision) ? { ifRevision: revision } : undefined;
}

/** A malformed If-None-Match would match nothing, and allow the write it should prevent. */
function requireTagList(name: string, header: string | undefined): void {
  if (header === undefined || header === '*') return;
  if (/^[\s,]*$/.test(header.replace(entityTags, '')) && tagsOf(header).length > 0) return;
  throw invalidArgument(`${name} must be * or a list of quoted entity tags, such as "42"`);
}

function tagsOf(header: string): readonly string[] {
  return header.match(entityTags) ?? [];
}

/** Only PUT and DELETE of a key evaluate preconditions; no other write may silently ignore one. */
export function rejectUnsupportedPreconditions(scope: FastifyInstance): void {
  scope.addHook('onRequest', (request, _reply, done) => {
    const { method, headers } = request;
    const header = ['if-match', 'if-none-match'].find((name) => headers[name] !== undefined);
    const isRead = method === 'GET' || method === 'HEAD';
    if (header === undefined || isRead || request.routeOptions.url?.endsWith('/keys/:key')) {
      done();
      return;
    }
    const message = `${header} is supported only for reads, and for PUT and DELETE of a key`;
    done(rejectedByHttp('UNIMPLEMENTED', message, { header }));
  });
}

/** The entity tag (RFC 9110, section 8.8.3) of a value: the revision that wrote it. */
export function etagOf(revision: number): string {
  return `"${revision}"`;
}

/** Rejects unsupported headers, because ignoring them would make an unintended write. */
export function rejectHeaders(headers: IncomingHttpHeaders, names: readonly string[]): void {
  const given = names.find((name) => headers[name] !== undefined);
  if (given === undefined) return;
  throw rejectedByHttp('UNIMPLEMENTED', `writes do not support ${given}`, { header: given });
}

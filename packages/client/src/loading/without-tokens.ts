/**
 * What protects a load where tokens cannot: in an outage, in a cluster without tokens (before log
 * format 22), and in one whose tokens cover only the tags that the miss has named (format 22).
 */
import { tagsError } from '@cashe/codec/api';
import type { LoadCall } from './load-call.js';
import type { LoadLock } from './load-lock.js';
import type { Read, Result } from './source.js';

/** With more tags, only the time of the last one is kept. */
const OWN_TAGS_MAX = 65_536;

/** When the client itself has invalidated which tags, even if that write has failed. */
export class OwnTags {
  readonly #ticks = new Map<string, number>();
  #lastTick = 0;
  #forgottenTick = 0;

  add(tag: string, tick: number): void {
    if (this.#ticks.size >= OWN_TAGS_MAX) this.clear();
    this.#ticks.set(tag, tick);
    this.#lastTick = tick;
  }

  clear(): void {
    if (this.#ticks.size > 0) this.#ticks.clear();
    this.#forgottenTick = this.#lastTick;
  }

  hasAnySince(tick: number): boolean {
    return this.#lastTick > tick;
  }

  /** Without a token, nothing else protects the load, so a forgotten tag counts too. */
  hasOneSince(tick: number, tags: readonly string[], token: string | undefined): boolean {
    if (this.#lastTick < tick) return false;
    const unknownTick = token === undefined ? this.#forgottenTick : 0;
    return tags.some((tag) => (this.#ticks.get(tag) ?? unknownTick) > tick);
  }
}

const upgrade = 'upgrade all nodes, and remove any --max-log-format';

export async function storeInOldCluster(
  call: LoadCall<unknown>,
  { key, found, result }: { readonly key: string; readonly found: Read; readonly result: Result },
  lock: LoadLock | undefined,
): Promise<{ readonly applied: boolean }> {
  const named = call.tagsOf(key);
  const tags = [...new Set(result.tags)];
  const hasLateTags = tags.some((tag) => !named.includes(tag));
  let { token } = found;
  if (token === undefined) {
    call.warnOfOldCluster(
      'invalidations are not final: the cluster has no load tokens, so getOrSet can store a ' +
        `value that another client has invalidated during its load; ${upgrade}`,
    );
  } else if (hasLateTags) {
    call.warnOfOldCluster(
      'the cluster cannot protect a load with the tags that it finds, so getOrSet can store a ' +
        `value although such a tag was invalidated during its load; ${upgrade}`,
    );
  }
  if (tagsError(tags) !== undefined) return { applied: false };
  if (token !== undefined && hasLateTags) {
    // If the token is still valid, it is exchanged for one that has all the tags.
    const [own, wider] = await Promise.all([call.tokenFor(key, named), call.tokenFor(key, tags)]);
    if (own === token) token = wider ?? token;
  }
  const stored = await call.store(key, { ...found, token }, result);
  // Without a token, only the loss of the lock shows that one of the tags was invalidated.
  const needsLock = stored.applied && token === undefined && tags.length > 0;
  if (!needsLock || (await lock?.release()) !== false) return stored;
  await call.remove(key, stored.revision);
  return { applied: false };
}

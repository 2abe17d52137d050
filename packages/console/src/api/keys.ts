/**
 * Reads and writes of single keys. They use `/v1/batch`, because the keys `.` and `..` cannot
 * appear in a URL path.
 */
import { base64Of, bytesOfBase64 } from '../ui/bytes.js';
import { type Api, ApiError } from './client.js';

export type CollectionType = 'hash' | 'set' | 'zset' | 'list' | 'stream';

export interface KeyState {
  readonly key: string;
  readonly type: 'string' | CollectionType;
  readonly revision: number;
  readonly bytes: number;
  readonly ttl_ms?: number;
  readonly tags: readonly string[];
  /** Undefined for a collection. */
  readonly value: Uint8Array | undefined;
}

interface OpResult {
  readonly code: string;
  readonly message?: string;
  readonly outcome?: string;
  readonly found?: boolean;
  readonly value?: string;
}

const CHANGED =
  'Nothing was changed, because the key has been modified or deleted since you loaded it. ' +
  'Reload it to see its current state.';

async function run(
  api: Api,
  op: object,
  conflict: string,
  signal?: AbortSignal,
): Promise<OpResult> {
  const call = { method: 'POST', body: { ops: [op] }, signal } as const;
  const [result] = (await api.json<{ results: [OpResult] }>('batch', call)).results;
  if (result.code === 'PRECONDITION_FAILED' || result.found === false) {
    throw new ApiError('CONFLICT', conflict);
  }
  if (result.code !== 'OK') throw new ApiError(result.code, result.message ?? '', result.outcome);
  return result;
}

/**
 * The revision is read before the value. If the key changes in between, an edit therefore fails
 * rather than overwrite a value that was never shown.
 */
export async function readKey(api: Api, key: string, signal: AbortSignal): Promise<KeyState> {
  const described = await api.json<KeyState>('describe', { query: { key }, signal });
  if (described.type !== 'string') return { ...described, key, value: undefined };
  const { value = '' } = await run(api, { op: 'get', key }, 'the key does not exist', signal);
  return { ...described, key, value: bytesOfBase64(value) };
}

/**
 * Overwrites the key, keeping its tags, if it still has the revision that the user saw (`shown`).
 * Without `shown`, creates the key if it does not exist.
 */
export async function writeKey(
  api: Api,
  write: { key: string; value: Uint8Array; expiry: object; shown: KeyState | undefined },
): Promise<void> {
  const { key, value, expiry, shown } = write;
  const condition = shown ? { if_revision: shown.revision } : { if_absent: true };
  const tags = shown?.tags.length ? shown.tags : undefined;
  const op = { op: 'set', key, value: base64Of(value), tags, ...expiry, ...condition };
  await run(api, op, shown ? CHANGED : 'Nothing was written, because this key already exists.');
}

export async function deleteKey(api: Api, { key, revision }: KeyState): Promise<void> {
  await run(api, { op: 'delete', key, if_revision: revision }, CHANGED);
}

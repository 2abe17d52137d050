/**
 * Detects Session clients that may be unable to follow a shard split. The SDK of release 0.1.0
 * sends every key to group 0. Its hello is identical to that of later releases, so only the user
 * agent identifies it. A false match only pauses automatic splits and rewords an error.
 */
import { Code, type OpRejection, type SessionResponse } from '@cashe/codec';

const upgradeMessage =
  'this cluster is sharded and this client sent the key to the wrong shard: upgrade @cashe/client';

/** Every SDK release that supports shard splits has `cashe-client` in its user agent. */
export function mayBeOldClient(userAgent: string): boolean {
  return !userAgent.includes('cashe-client');
}

/** Old SDKs pass WRONG_GROUP on to the application, so the message must say what to do. */
export function withUpgradeAdvice(response: SessionResponse): SessionResponse {
  if (response.kind === 'write' && hasWrongGroup(response, response.exceptions)) {
    return { ...advised(response), exceptions: response.exceptions.map(advised) };
  }
  if (response.kind === 'read' && hasWrongGroup(response, response.results)) {
    return { ...advised(response), results: response.results.map(advised) };
  }
  return response;
}

function hasWrongGroup(batch: OpRejection, ops: readonly OpRejection[]): boolean {
  return batch.code === Code.WRONG_GROUP || ops.some(({ code }) => code === Code.WRONG_GROUP);
}

function advised<T extends OpRejection>(result: T): T {
  if (result.code !== Code.WRONG_GROUP) return result;
  const detail = result.message === '' ? '' : ` (${result.message})`;
  return { ...result, message: upgradeMessage + detail };
}

/** Three in-process nodes with REST and Redis ports, and tokens with different permissions. */
import { tokenSha256 } from '../../src/frontends/shared/tokens.js';
import { type RedisNodes, startRedisNodes } from './redis-nodes.js';

/** `admin-secret` may do everything, and `reader-secret` may read the keys that start with app:. */
export function consolePolicy(isAnonymousAdmin: boolean) {
  const everything = (['read', 'write', 'admin'] as const).map((verb) => ({ verb, prefix: '' }));
  return {
    roles: [
      { name: 'admin', grants: everything },
      { name: 'reader', grants: [{ verb: 'read' as const, prefix: 'app:' }] },
    ],
    bindings: [
      { principal: 'token/admin', role: 'admin' },
      { principal: 'token/reader', role: 'reader' },
      ...(isAnonymousAdmin ? [{ principal: 'anonymous', role: 'admin' }] : []),
    ],
    tokens: ['admin', 'reader'].map((name) => ({ name, sha256: tokenSha256(`${name}-secret`) })),
  };
}

export function startConsoleCluster(isAnonymousAdmin: boolean): Promise<RedisNodes> {
  return startRedisNodes(3, { rest: '127.0.0.1:0', access: consolePolicy(isAnonymousAdmin) });
}

/** Repeats a check until it passes, and throws its last error after a minute. */
export async function eventually(check: () => Promise<unknown>): Promise<void> {
  const giveUpMs = performance.now() + 60_000;
  for (;;) {
    try {
      await check();
      return;
    } catch (error) {
      if (performance.now() > giveUpMs) throw error;
    }
  }
}

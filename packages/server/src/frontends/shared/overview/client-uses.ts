/** The list of clients in the overview. */
import type { AccessPolicy } from '@cashe/codec';
import type { ClientUse } from '@cashe/proto';
import type { Clients } from '../../../telemetry/activity/clients.js';

/** The list has this many of the clients with the most ops, and of those with the most bytes. */
const BUSIEST_MAX = 50;
const OLD_SECRETS_MAX = 200;

export function clientUses(clients: Clients, policy: AccessPolicy | undefined): ClientUse[] {
  // During a rotation, the policy lists a token's older secret first.
  const tokens = policy?.tokens ?? [];
  const newest = new Map(tokens.map(({ name, sha256 }) => [name, sha256]));
  const old = new Set(
    tokens.flatMap(({ name, sha256 }) => (newest.get(name) === sha256 ? [] : sha256)),
  );
  return clients.all().map(({ connections, identity, idleSeconds, perSecond }) => {
    const { tokenSha256 = '', ...shown } = identity;
    return {
      ...shown,
      usesOldSecret: old.has(tokenSha256),
      connections,
      opsPerMinute: Math.round(60 * perSecond.ops),
      receivedBytesPerSecond: Math.round(perSecond.receivedBytes),
      sentBytesPerSecond: Math.round(perSecond.sentBytes),
      idleSeconds,
    };
  });
}

/** Sums the rows of each client, and returns the notable clients, busiest first. */
export function listedClients(uses: readonly ClientUse[]): ClientUse[] {
  const sums = new Map<string, ClientUse>();
  for (const use of uses) {
    const id = JSON.stringify([
      use.protocol,
      use.principal,
      use.name,
      use.address,
      use.usesOldSecret,
    ]);
    const sum = sums.get(id);
    if (sum === undefined) {
      sums.set(id, { ...use });
      continue;
    }
    sum.connections += use.connections;
    sum.opsPerMinute += use.opsPerMinute;
    sum.receivedBytesPerSecond += use.receivedBytesPerSecond;
    sum.sentBytesPerSecond += use.sentBytesPerSecond;
    sum.idleSeconds = Math.min(sum.idleSeconds, use.idleSeconds);
  }
  const byOps = [...sums.values()].sort(
    (a, b) => b.opsPerMinute - a.opsPerMinute || b.connections - a.connections,
  );
  const bytesOf = (use: ClientUse): number => use.receivedBytesPerSecond + use.sentBytesPerSecond;
  const others = new Set([
    ...byOps.toSorted((a, b) => bytesOf(b) - bytesOf(a)).slice(0, BUSIEST_MAX),
    ...byOps.filter(({ usesOldSecret }) => usesOldSecret).slice(0, OLD_SECRETS_MAX),
  ]);
  return byOps.filter((use, at) => at < BUSIEST_MAX || others.has(use));
}

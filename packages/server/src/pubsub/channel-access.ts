/** Permissions for channels, which are authorized like keys of the same name. */

import {
  AccessChecks,
  type AccessPolicy,
  type Bytes,
  binaryOfText,
  missingPermission,
  type Origin,
  textOfBinary,
} from '@cashe/codec';
import { NO_POLICY } from '@cashe/frontend';
import type { AccessPorts } from '@cashe/host';

type Permission = 'read' | 'write';

/**
 * Decodes a channel name for the permission check, replacing invalid UTF-8. Permissions cover valid
 * UTF-8 prefixes, so invalid bytes can only come after the prefix that matters.
 */
function textOf(name: Bytes): string {
  return textOfBinary(name) ?? Buffer.from(name, 'latin1').toString('utf8');
}

/** The events that Sentinel clients subscribe to. Lettuce needs the most. */
const SENTINEL_TOPICS: ReadonlySet<Bytes> = new Set([
  ...['sdown', 'odown'].flatMap((state) => [`+${state}`, `-${state}`, `[-+]${state}`]),
  'switch-master',
  '+switch-master',
  '[+]switch-master',
  '+reset-master',
  '+elected-leader',
  '+role-change',
  '+convert-to-slave',
  '+slave',
  '+slave-reconf-done',
  '+sentinel',
  'fix-slave-config',
  'failover-end',
  'failover-end-for-timeout',
]);

/**
 * Whether a channel or pattern covers only Sentinel's events. Every client may subscribe to those,
 * as it may send SENTINEL. Sentinel clients do so by themselves, and fail if they are denied.
 */
export function isSentinelTopic(name: Bytes): boolean {
  return SENTINEL_TOPICS.has(name);
}

export class ChannelAccess {
  /** The policy that this node has applied. It is the same object until it changes. */
  readonly policy: () => AccessPolicy | undefined;
  readonly #ports: AccessPorts;
  readonly #checks: AccessChecks;

  constructor(policy: () => AccessPolicy | undefined, ports: AccessPorts) {
    this.policy = policy;
    this.#ports = ports;
    this.#checks = new AccessChecks(ports.tlsOn);
  }

  allows({ principal }: Origin, permission: Permission, name: Bytes): boolean {
    const policy = this.policy();
    if (policy === undefined) return false;
    return this.#checks.permissionsOf(policy, principal).allows(permission, textOf(name));
  }

  /** Returns the text of an error reply if the permission is missing, and audits the decision. */
  check(
    origin: Origin,
    permission: Permission,
    name: Bytes,
    kind: 'key' | 'prefix' = 'key',
  ): Bytes | undefined {
    if (this.policy() === undefined) return NO_POLICY;
    const isAllowed = this.allows(origin, permission, name);
    const { audit } = this.#ports;
    if (isAllowed && !audit.withDataOps) return undefined;
    const target = textOf(name);
    const outcome = isAllowed ? 'allowed' : 'denied';
    audit.record({ origin, action: permission, target, ops: 1, outcome });
    if (isAllowed) return undefined;
    const missing = missingPermission(permission, kind, target);
    return binaryOfText(`NOPERM ${origin.principal} needs ${missing} to use this channel`);
  }
}

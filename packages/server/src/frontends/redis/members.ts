/** Finds the members that serve the Redis port, by asking each for its status. */
import { byNode, type Calls } from '@cashe/host';
import { parseAddress } from '../../net/address.js';
import { realClock } from '../../real-time.js';
import type { Relay } from '../../wire/relay.js';
import type { RedisMember } from './commands/sentinel.js';

/** A member that takes longer to respond counts as down. */
const RESPONSE_MS = 500;
/** How long the addresses are reused, so that a burst of clients costs one round of calls. */
const REUSE_MS = 250;
/** The most members that are asked. A client needs only a few. */
const PEERS_MAX = 8;

type Addresses = ReadonlyMap<string, string | undefined>;

export class RedisMembers {
  readonly #calls: Pick<Calls, 'status' | 'topology'>;
  readonly #relay: Relay;
  readonly #ownAddress: () => string;
  #addresses: Promise<Addresses> | undefined;
  #expiresMs = 0;

  constructor(calls: Pick<Calls, 'status' | 'topology'>, relay: Relay, ownAddress: () => string) {
    this.#calls = calls;
    this.#relay = relay;
    this.#ownAddress = ownAddress;
  }

  /** Returns this node and the members that respond. */
  async live(): Promise<readonly RedisMember[]> {
    if (this.#addresses === undefined || realClock.nowMs() > this.#expiresMs) {
      this.#expiresMs = Number.POSITIVE_INFINITY;
      this.#addresses = this.#askPeers();
    }
    const addresses = await this.#addresses;
    const self = this.#calls.status();
    const peers = self.members.filter(({ nodeId }) => nodeId !== self.nodeId);
    const leaderId = this.#leaderId();
    return [self, ...peers].flatMap(({ nodeId, nodeUid }) => {
      const isSelf = nodeId === self.nodeId;
      const text = isSelf ? this.#ownAddress() : addresses.get(nodeId);
      const parsed = parseAddress(text ?? '', 'advertise');
      if (!parsed.ok) return [];
      return [{ ...parsed.address, nodeUid, isSelf, isLeader: nodeId === leaderId }];
    });
  }

  /** The leader of the meta group, which holds all keys unless the cluster is sharded. */
  #leaderId(): string | undefined {
    return this.#calls.topology().leaders.find(({ group }) => group === 0)?.nodeId;
  }

  async #askPeers(): Promise<Addresses> {
    const { nodeId: ownId, members } = this.#calls.status();
    const leaderId = this.#leaderId();
    const asked = members
      .map(({ nodeId }) => nodeId)
      .filter((nodeId) => nodeId !== ownId)
      .sort((a, b) => Number(b === leaderId) - Number(a === leaderId))
      .slice(0, PEERS_MAX);
    const addresses = await Promise.all(asked.map((nodeId) => this.#ask(nodeId, ownId)));
    this.#expiresMs = realClock.nowMs() + REUSE_MS;
    return new Map(asked.map((nodeId, at) => [nodeId, addresses[at]]));
  }

  #ask(nodeId: string, ownId: string): Promise<string | undefined> {
    return new Promise((resolve) => {
      const timer = setTimeout(() => resolve(undefined), RESPONSE_MS);
      this.#relay(nodeId, { $case: 'status', value: {} }, byNode(ownId), {
        write: (response, written) => {
          const status = response.$case === 'status' ? response.value : undefined;
          resolve(status?.waitingFor === '' ? status.redisAddress : undefined);
          written();
        },
        end: () => {
          clearTimeout(timer);
          resolve(undefined);
        },
        // Nothing to cancel: the relayed call has its own short deadline.
        onClosed: () => undefined,
      });
    });
  }
}

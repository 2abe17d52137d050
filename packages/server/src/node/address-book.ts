/** This node's listen and advertised addresses, and the routes to the initial members. */

import { FORMAT_VERSION } from '@cashe/codec';
import { advertisedAddress, type BindPlan, bindPlan, thisMachine } from '../config/listen.js';
import { localAddressTowards } from '../config/local-address.js';
import { memoryBudgetIn } from '../config/memory.js';
import type { NodeOptions } from '../config/options.js';
import type { LocalIdentity } from '../rpc/index.js';

const PROBE_MS = 1000;

export class AddressBook implements LocalIdentity {
  readonly nodeId: string;
  readonly nodeUid: string;
  readonly roomBytes: number;
  readonly zone: string;
  readonly #options: NodeOptions;
  readonly #recordedFormat: () => number;
  #clientAddress = '';
  #raftAddress = '';

  /** `recordedFormat` returns the log format in this node's record, or 0 while that is unknown. */
  constructor(
    options: NodeOptions,
    nodeUid: string,
    memoryBytes: number,
    recordedFormat: () => number,
  ) {
    this.#recordedFormat = recordedFormat;
    this.nodeId = options.id;
    this.zone = options.zone;
    this.nodeUid = nodeUid;
    this.roomBytes = memoryBudgetIn(memoryBytes, options.raft.tailBytesMax);
    this.#options = options;
  }

  /** The option never takes back a format, because the cluster may already have written it. */
  get formatVersionMax(): number {
    const { maxLogFormat = FORMAT_VERSION } = this.#options;
    if (maxLogFormat >= FORMAT_VERSION) return FORMAT_VERSION;
    return Math.min(FORMAT_VERSION, Math.max(maxLogFormat, this.#recordedFormat()));
  }

  /** The advertised client address. Empty until the ports are bound. */
  get clientAddress(): string {
    return this.#clientAddress;
  }

  get raftAddress(): string {
    return this.#raftAddress;
  }

  plans(): { readonly client: BindPlan; readonly raft: BindPlan } {
    const { listen, raftListen, insecure, tls } = this.#options;
    const open = insecure || tls !== undefined;
    const machine = thisMachine();
    return {
      client: bindPlan(listen, open, machine),
      raft: bindPlan(raftListen, open, machine),
    };
  }

  /** The address to dial for an initial member: its `--peer-route` override, if it has one. */
  routeTo(memberAddress: string): string {
    const { founders, peerRoutes } = this.#options;
    const member = founders?.find(({ raft }) => raft === memberAddress);
    return (member && peerRoutes.get(member.id)) ?? memberAddress;
  }

  async bound(clientPort: number, raftPort: number): Promise<void> {
    const { client, raft } = this.plans();
    const member = this.#options.founders?.find((one) => one.id === this.nodeId);
    const everywhere = client.scope === 'everyInterface' || raft.scope === 'everyInterface';
    const localAddress = everywhere ? await this.#localAddress() : undefined;
    const { hostName } = thisMachine();
    this.#clientAddress = advertisedAddress({
      specified: this.#options.advertiseClient ?? member?.client,
      listen: this.#options.listen,
      boundPort: clientPort,
      scope: client.scope,
      localAddress,
      hostName,
    });
    this.#raftAddress = advertisedAddress({
      specified: this.#options.advertiseRaft ?? member?.raft,
      listen: this.#options.raftListen,
      boundPort: raftPort,
      scope: raft.scope,
      localAddress,
      hostName,
    });
  }

  #localAddress(): Promise<string | undefined> {
    const { join, founders } = this.#options;
    const others = founders?.filter((one) => one.id !== this.nodeId) ?? [];
    const targets = join === undefined ? others.map((one) => one.raft) : [join];
    return targets.length === 0
      ? Promise.resolve(undefined)
      : localAddressTowards(targets, PROBE_MS);
  }
}

/** Sends commands to the shard that owns their first key, following splits and leader changes. */
import {
  Code,
  encodeCommandRequest,
  type Op,
  opFor,
  RoutingKeys,
  type SessionCallResponse,
  unitOf,
} from '@cashe/codec';
import { HostClient } from '../../../../core/host/test/support/host-client.js';
import type { HostCluster } from '../../../../core/host/test/support/host-cluster.js';
import type { SimNode } from '../../../../core/host/test/support/sim-node.js';
import { execute, query, repliesOf } from './command-client.js';

export class ShardedClient {
  readonly #sim: HostCluster;
  readonly #clients: Map<number, HostClient> = new Map();

  constructor(sim: HostCluster) {
    this.#sim = sim;
  }

  /** Runs a command, given with spaces between its arguments, and returns its reply. */
  run(command: string): Promise<unknown> {
    return this.#send(execute(command));
  }

  /** Writes with the key-value API, and returns the op's code. */
  set(key: string, value: Uint8Array, ttlMs = 0): Promise<unknown> {
    return this.#send(opFor.set(key, value, ttlMs));
  }

  /** Like `run`, but the command is a read, which adds no entry to the log. */
  async read(command: string): Promise<unknown> {
    const op = query(command);
    const { group, node } = this.#ownerOf(op.key)!;
    return repliesOf(await new HostClient(this.#sim, undefined, group).read(node, [op]))[0];
  }

  async #send(op: Op): Promise<unknown> {
    for (;;) {
      await this.#sim.time.until(() => this.#ownerOf(op.key) !== undefined, 20_000, 'an owner');
      const { group, node } = this.#ownerOf(op.key)!;
      const client = await this.#clientOf(group, node);
      if (client === undefined) continue;
      let response = await client.write(node, [op]);
      // The outcome may be unknown, so the retry has the same sequence number.
      while (response.code !== Code.OK) {
        await this.#sim.time.run(10);
        response = await client.write(node, [op], { sequence: client.sequence });
      }
      if (response.exceptions[0]?.code === Code.WRONG_GROUP) continue;
      if (op.kind === 'set') return response.exceptions[0]?.code ?? Code.OK;
      // A command that waits for memory has no reply, and is sent again.
      const replies = repliesOf(response);
      if (replies.length > 0) return replies[0];
    }
  }

  /** Flushes the database in the shards that own the first and the last slot. */
  async flush(database: number): Promise<void> {
    const units = [unitOf(['FLUSHDB'])];
    const request = { database, protocol: 2, units, scripts: [], suppliesScripts: false } as const;
    for (const slot of [0, 1023]) {
      await this.#send(
        opFor.execute(new RoutingKeys().ofSlot(slot), encodeCommandRequest(request)),
      );
    }
  }

  #ownerOf(key: string): { group: number; node: SimNode } | undefined {
    const bytes = Buffer.from(key);
    for (const node of this.#sim.nodes) {
      for (const { group, isSettled, store } of node.cluster?.host.replicas.values() ?? []) {
        if (isSettled && store.slots.has({ bytes, keyStart: 0, keyEnd: bytes.length }))
          return { group, node };
      }
    }
    return undefined;
  }

  /** Undefined if the node has stopped leading the shard before a session was open. */
  async #clientOf(group: number, node: SimNode): Promise<HostClient | undefined> {
    const client = this.#clients.get(group) ?? new HostClient(this.#sim, undefined, group);
    this.#clients.set(group, client);
    if (client.session !== 0) return client;
    const response = await client.wait<SessionCallResponse>((done) => client.sendOpen(node, done));
    if (response.code === Code.NOT_LEADER) return void (await this.#sim.time.run(10));
    if (response.code !== Code.OK) throw new Error(`no session: ${response.code}`);
    client.session = response.session;
    return client;
  }
}

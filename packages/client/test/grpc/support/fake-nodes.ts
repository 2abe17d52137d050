/** grpc-js servers that announce a topology which the test controls. */
import { promisify } from 'node:util';
import { connectGrpc } from '@cashe/client/grpc';
import {
  ClusterService,
  KVService,
  LocksService,
  Metadata,
  WatchTopologyResponse,
} from '@cashe/proto';
import { ListsService } from '@cashe/proto/data';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import { until } from '../../../../server/test/support/until.js';

export function failure(code: number, outcome?: string, more = {}) {
  const metadata = Metadata.fromHttp2Headers({
    ...more,
    ...(outcome && { 'cashe-outcome': outcome }),
  });
  return { code, details: 'scripted', metadata };
}

export class FakeNode {
  readonly server = new Server();
  readonly watches = new Set();
  address = '';
  /** Replaces parts of the cluster's topology. */
  view = {};

  constructor(readonly id: string) {}
}

export class FakeCluster {
  readonly nodes: FakeNode[] = [];
  /** All calls but the topology watches. */
  readonly received = [];
  readonly clients = [];
  topology = { clusterId: 'c', slots: [1024, 0], idempotencyTtlMs: 120_000, leaders: [] };
  /** Responds to a call, which otherwise stays open. */
  handle = ({ respond }) => respond();

  static async start(size: number): Promise<FakeCluster> {
    const cluster = new FakeCluster();
    for (let index = 0; index < size; index++) await cluster.add();
    cluster.elect(0, 0);
    return cluster;
  }

  async add(): Promise<FakeNode> {
    const node = new FakeNode(`n${this.nodes.length}`);
    for (const service of [KVService, LocksService, ListsService, ClusterService]) {
      const handlers = Object.entries(service).map(([name, method]) => [
        name,
        (call, callback) => this.#serve(node, method, call, callback),
      ]);
      node.server.addService(service, Object.fromEntries(handlers));
    }
    const bind = promisify(node.server.bindAsync).bind(node.server);
    node.address = `127.0.0.1:${await bind('127.0.0.1:0', ServerCredentials.createInsecure())}`;
    this.nodes.push(node);
    this.announce();
    return node;
  }

  /** Resolves when the client watches `watched` nodes. */
  async connect(options = {}, watched = this.nodes.length) {
    const endpoints = [this.nodes[0].address];
    const patient = { timeoutMs: 60_000, connectTimeoutMs: 60_000 };
    const channelOptions = { 'grpc.keepalive_timeout_ms': 60_000 };
    const client = await connectGrpc({ endpoints, ...patient, channelOptions, ...options });
    this.clients.push(client);
    await until(() => this.nodes.filter(({ watches }) => watches.size > 0).length >= watched);
    return client;
  }

  /** Only the nodes in `told` hear of it. */
  elect(group: number, index: number, told = this.nodes): void {
    const { leaders } = this.topology;
    const term = (leaders[group]?.term ?? 0) + 1;
    leaders[group] = { group, term, nodeId: `n${index}` };
    this.announce(told);
  }

  announce(nodes = this.nodes): void {
    for (const node of nodes) {
      const members = this.nodes.map(({ id, address }) => ({ nodeId: id, clientAddress: address }));
      const view = { members, ...this.topology, nodeId: node.id, ...node.view };
      for (const watch of node.watches) watch.write(WatchTopologyResponse.create(view));
    }
  }

  async stop(): Promise<void> {
    for (const { server } of this.nodes) server.forceShutdown();
    await Promise.all(this.clients.map(({ close }) => close()));
  }

  #serve(node: FakeNode, { path, responseDeserialize }, call, callback): void {
    if (path.endsWith('/WatchTopology')) {
      node.watches.add(call.on('cancelled', () => node.watches.delete(call)));
      this.announce([node]);
      return;
    }
    const empty = responseDeserialize(Buffer.alloc(0));
    const one = {
      node: node.id,
      method: path.split('/')[2],
      request: call.request,
      metadata: call.metadata.getMap(),
      call,
      respond: (fields = {}) =>
        callback ? callback(null, { ...empty, ...fields }) : call.write({ ...empty, ...fields }),
      fail: (status) => (callback ? callback(status) : call.emit('error', status)),
    };
    this.received.push(one);
    this.handle(one);
  }
}

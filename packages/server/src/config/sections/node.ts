/** The `node` section: the node's identity, data directory, and startup and shutdown behavior. */
import type { Defaulted, OptionSpec } from '../option.js';
import {
  bytes,
  bytesText,
  integerOrAuto,
  milliseconds,
  nodeId,
  oneOf,
  text,
  toggle,
  zone,
} from '../values.js';

const drainMsMax = 600_000;
const ioThreadsMax = 64;
const memoryBytesMin = 256 * 1024 * 1024;

export class NodeSection {
  readonly 'node.id': Defaulted<string> = {
    schema: nodeId.schema,
    flag: { name: '--id', argument: 'ID' },
    help: `name of this node in the cluster, ${nodeId.allowed}`,
    fallback: 'raft0',
    embedded: 'id',
  };
  readonly 'node.data_dir': OptionSpec<string> = {
    schema: text('a directory'),
    flag: { name: '--data-dir', argument: 'DIR' },
    help:
      'where the node keeps its log and snapshots, relative to the working directory; ' +
      'each node needs its own',
    defaultText: './data/<id>',
    example: './data/raft0',
    embedded: 'dataDir',
  };
  readonly 'node.zone': Defaulted<string> = {
    schema: zone.schema,
    flag: { name: '--zone', argument: 'ZONE' },
    help:
      "the node's failure domain, such as a data center or rack; a shard's replicas and voters " +
      `are spread across zones where possible; ${zone.allowed}`,
    fallback: '',
    defaultText: 'none',
    example: 'eu-west-1a',
  };
  readonly 'node.memory_bytes': OptionSpec<number> = {
    schema: bytes(memoryBytesMin),
    flag: { name: '--memory-bytes', argument: 'BYTES' },
    help:
      "the memory that the node's process may use, at least 256MiB; the cache and the buffers " +
      'are sized from it as from the limit of a container',
    defaultText: "the lowest limit of its cgroups, or the machine's RAM",
    example: '1.5GiB',
    format: bytesText,
    embedded: 'memoryBytes',
  };
  readonly 'node.io_threads': OptionSpec<number | 'auto'> = {
    schema: integerOrAuto(0, ioThreadsMax),
    flag: { name: '--io-threads', argument: 'N' },
    help:
      'threads for the sockets, TLS and HTTP/2 of gRPC and Redis clients, ' +
      `0 to ${ioThreadsMax} or auto, which starts none with fewer than four CPUs`,
    defaultText: '0',
    example: 'auto',
    embedded: 'ioThreads',
  };
  readonly 'node.leave_on_exit': Defaulted<boolean> = {
    schema: toggle,
    flag: { name: '--leave-on-exit' },
    help:
      'leave the cluster when stopped by a signal; otherwise a stopped node stays a member and ' +
      'catches up when it is started again',
    fallback: false,
    embedded: 'leaveOnExit',
  };
  readonly 'node.rejoin': Defaulted<boolean> = {
    schema: toggle,
    flag: { name: '--rejoin' },
    help: 'let a node that was removed from its cluster start and ask to join again',
    fallback: false,
    embedded: 'rejoin',
  };
  readonly 'node.ignore_idempotency_keys': OptionSpec<'none' | 'rest' | 'all'> = {
    schema: oneOf(['none', 'rest', 'all']),
    flag: { name: '--ignore-idempotency-keys', argument: 'CALLS' },
    embedded: 'ignoreIdempotencyKeys',
    help: 'calls whose idempotency key has no effect: none, rest or all',
    defaultText: 'none',
    example: 'rest',
  };
  readonly 'node.cut_off_calls': OptionSpec<'auto' | 'fail' | 'wait'> = {
    schema: oneOf(['auto', 'fail', 'wait']),
    flag: { name: '--cut-off-calls', argument: 'MODE' },
    embedded: 'cutOffCalls',
    help:
      'repeatable gRPC calls on a node that reaches no leader: fail, wait for their deadlines, ' +
      'or auto (fail if the client can use another node)',
    defaultText: 'auto',
    example: 'fail',
  };
  readonly 'node.drain_ms': Defaulted<number> = {
    schema: milliseconds(0, drainMsMax),
    flag: { name: '--drain-ms', argument: 'MS' },
    help: `time limit for a graceful shutdown, 0 to ${drainMsMax}`,
    fallback: 10_000,
    embedded: 'drainMs',
  };
}

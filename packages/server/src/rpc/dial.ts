/**
 * Resolves and dials peer addresses. DNS is resolved here instead of in grpc-js, so that the caller
 * knows which IP address it reached and controls the retries.
 */
import { lookup } from 'node:dns';
import { connect, isIP } from 'node:net';
import { endpointOf, formatAddress } from '@cashe/codec';
import type { ChannelOptions, Client } from '@grpc/grpc-js';
import { plainReason } from '../net/plain-reason.js';
import { KeepaliveClient } from './keepalive-client.js';
import type { TransportOptions } from './options.js';
import { dialCredentials, dialOptions } from './peer-tls.js';

/** An address with its host resolved. */
export interface DialTarget {
  readonly ip: string;
  readonly port: number;
  /** The host name before resolution. */
  readonly host: string;
}

/**
 * Resolves `address` to one IP address. Successive `attempt` numbers rotate through the host's
 * addresses. The error message omits the address, which the caller adds.
 */
export function resolveAddress(
  address: string,
  attempt: number,
  done: (error: string | undefined, target: DialTarget | undefined) => void,
): void {
  const parsed = endpointOf(address);
  if (parsed === undefined) {
    process.nextTick(done, 'the address is not host:port', undefined);
    return;
  }
  const { host, port } = parsed;
  if (isIP(host) !== 0) {
    process.nextTick(done, undefined, { ip: host, port, host });
    return;
  }
  lookup(host, { all: true, verbatim: true }, (error, found) => {
    const chosen = error === null ? found[attempt % found.length] : undefined;
    if (chosen === undefined) done(plainReason(error?.message ?? 'unknown host name'), undefined);
    else done(undefined, { ip: chosen.address, port, host });
  });
}

type ProbeResult = 'accepted' | 'refused' | 'unreachable';

/**
 * Tests with a plain TCP connection whether anything listens at `target`, because grpc-js does not
 * expose the errno. ECONNREFUSED right after a lost connection distinguishes a dead process from a
 * slow process, which allows fast failover. Returns a function that cancels the probe without
 * calling `done`.
 */
export function probe(
  target: DialTarget,
  timeoutMs: number,
  done: (result: ProbeResult) => void,
): () => void {
  const socket = connect({ host: target.ip, port: target.port });
  let open = true;
  const finish = (result: ProbeResult): void => {
    if (!open) return;
    open = false;
    socket.destroy();
    done(result);
  };
  socket.setTimeout(timeoutMs, () => finish('unreachable'));
  socket.once('connect', () => finish('accepted'));
  // Uses `on`, not `once`, so that a late error does not become an uncaught exception.
  socket.on('error', (error) => {
    const refused = 'code' in error && error.code === 'ECONNREFUSED';
    finish(refused ? 'refused' : 'unreachable');
  });
  return () => {
    open = false;
    socket.destroy();
  };
}

/** The node that a connection is expected to reach. */
interface Expected {
  /** If undefined, any node is accepted. */
  readonly nodeId: string | undefined;
  /** Called with the node id in the peer's certificate. TLS only. */
  readonly onNode?: (nodeId: string) => void;
}

/** Creates a gRPC client with a dedicated connection to `target`. The caller must close it. */
export function createPeerClient(
  target: DialTarget,
  { tls, limits, scheduler, isPaused }: TransportOptions,
  { nodeId, onNode }: Expected,
): Client {
  const family = isIP(target.ip) === 6 ? 'ipv6' : 'ipv4';
  const options: ChannelOptions = {
    ...dialOptions(tls),
    'grpc.use_local_subchannel_pool': 1,
    'grpc.enable_channelz': 0,
    'grpc.enable_retries': 0,
    'grpc.enable_http_proxy': 0,
    'grpc.service_config_disable_resolution': 1,
    'grpc.initial_reconnect_backoff_ms': limits.reconnectDelayMsMin,
    'grpc.max_reconnect_backoff_ms': limits.reconnectDelayMsMax,
    'grpc.max_receive_message_length': limits.messageBytesMax,
    'grpc.max_send_message_length': -1,
    'grpc-node.flow_control_window': limits.windowBytes,
  };
  if (isIP(target.host) === 0) {
    options['grpc.default_authority'] = `${target.host}:${target.port}`;
  }
  const credentials = dialCredentials(tls, nodeId, onNode);
  return new KeepaliveClient(
    `${family}:${formatAddress(target.ip, target.port)}`,
    credentials,
    options,
    {
      scheduler,
      intervalMs: limits.keepaliveMs,
      timeoutMs: limits.keepaliveTimeoutMs,
      isPeerPaused: () => nodeId !== undefined && isPaused?.(nodeId) === true,
    },
  );
}

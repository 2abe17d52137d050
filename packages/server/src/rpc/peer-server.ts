import type { HostPort } from '@cashe/frontend/address';
import { PAUSE_MS_MAX } from '@cashe/host';
import { Server, status } from '@grpc/grpc-js';
import { connectionOrigins } from '../net/connection-origins.js';
import { DirectCall } from '../net/direct-call.js';
import { rejectCompressedFlag } from '../net/grpc-js/compressed-flag.js';
import { countStream } from '../net/grpc-js/http2-servers.js';
import { rejectCall } from '../net/grpc-js/http2-streams.js';
import { type ListeningPort, listen } from '../net/listener.js';
import { quietly } from '../net/quietly.js';
import { RejectionLog } from '../net/rejections.js';
import type { RpcStream } from '../net/rpc-stream.js';
import { SilentConnections } from '../net/silent-connections.js';
import { raftPortText } from '../net/tls-acceptor.js';
import { TrafficGuard, type TrafficRejection } from '../net/traffic-guard.js';
import type { TransportOptions } from './options.js';
import { peerPortTls } from './peer-tls.js';
import { PingServer } from './ping-server.js';
import { type RawRaftServer, rawRaftService } from './service.js';

/**
 * The accepting node closes a peer connection only at this multiple of the maximum connection age,
 * so that the dialing node has time to replace it first.
 */
const PEER_AGE_FACTOR = 1.5;

/** The gRPC server on the peer port. It starts early, because bootstrap uses it too. */
export class PeerServer {
  readonly #options: TransportOptions;
  readonly #server: Server;
  readonly #pings: PingServer;
  /** The methods that bypass grpc-js, by path. */
  readonly #direct: ReadonlyMap<string | undefined, (call: DirectCall) => void>;
  #listener: ListeningPort | undefined;

  constructor(options: TransportOptions, handlers: Omit<RawRaftServer, 'ping'>) {
    const { appendEntries, forward, ...service } = handlers;
    this.#pings = new PingServer(options);
    this.#direct = new Map([
      [rawRaftService.appendEntries.path, appendEntries],
      [rawRaftService.forward.path, forward],
      [rawRaftService.ping.path, (call) => this.#pings.accept(call)],
    ]);
    this.#options = options;
    const { limits } = options;
    this.#server = new Server({
      interceptors: [rejectCompressedFlag],
      'grpc.enable_channelz': 0,
      'grpc.max_receive_message_length': limits.messageBytesMax,
      'grpc.max_send_message_length': -1,
      'grpc.max_concurrent_streams': limits.callsPerConnectionMax,
      // Peers always keep a stream open, so this closes only connections that are not from peers.
      'grpc.max_connection_idle_ms': limits.connectionIdleMs,
    });
    this.#server.addService(rawRaftService, service);
  }

  async bind(addresses: readonly HostPort[]): Promise<number> {
    const { files, limits, logger, tls } = this.#options;
    const { windowBytes } = limits;
    const rejections = new RejectionLog(logger, 'raft');
    this.#listener = await listen({
      server: this.#server,
      tls: peerPortTls(tls),
      // The dialing peer normally renews its connection well before this extended age limit.
      limits: { ...limits, connectionAgeMs: limits.connectionAgeMs * PEER_AGE_FACTOR },
      addresses,
      files,
      // A peer speaks at once, so leaked connections must not keep it out.
      silent: new SilentConnections(),
      windowBytes,
      // This only frees the streams of vanished peers. The dialing node detects a broken connection
      // sooner, and knows whether the silence is an announced pause.
      keepalive: {
        intervalMs: limits.keepaliveMs,
        timeoutMs: limits.keepaliveTimeoutMs + PAUSE_MS_MAX,
      },
      onRejected: (rejection) => rejections.note(rejection),
      onRefused: (address, connectionsMax) => {
        logger.warn('peer connection rejected', { address, connectionsMax });
      },
    });
    this.#guardTraffic();
    if (!this.#listener.hasLargeWindow) {
      logger.warn('peer connections keep a 64 KiB window: unsupported grpc-js version');
    }
    return this.#listener.port;
  }

  #guardTraffic(): void {
    const { limits, logger } = this.#options;
    const streaming = Object.values(rawRaftService).filter(({ requestStream }) => requestStream);
    const onRefused = quietly((reason: TrafficRejection) => {
      logger.warn('peer stream reset', { reason });
    });
    const guard = new TrafficGuard({
      limits: limits.traffic,
      originOf: connectionOrigins(),
      streamingPaths: new Set(streaming.map(({ path }) => path)),
      watchPaths: [rawRaftService.relay.path],
      onRefused,
      serve: (stream, headers) => {
        const accept = this.#direct.get(headers[':path']);
        if (accept === undefined) return rejectClientCall(stream, headers[':path']);
        // Pings need no hello, so a connection with nothing else counts as idle.
        if (headers[':path'] !== rawRaftService.ping.path) countStream(this.#server, stream);
        accept(new DirectCall(stream, limits.messageBytesMax));
        return true;
      },
    });
    if (!guard.watch(this.#server)) {
      logger.warn('peer buffer limits are not enforced: unsupported grpc-js version');
    }
  }

  /** Stops listening and closes connections. Any still open after `graceMs` are destroyed. */
  close(graceMs: number): Promise<void> {
    this.#listener?.close();
    this.#pings.close();
    return new Promise((resolve) => {
      const timer = this.#options.scheduler.after(graceMs, () => {
        this.#server.forceShutdown();
        this.#listener?.destroy();
      });
      this.#server.tryShutdown(() => {
        timer.cancel();
        resolve();
      });
    });
  }
}

/** Tells a client that it has the wrong port. Returns false for any other call. */
function rejectClientCall(stream: RpcStream, path = ''): boolean {
  if (!/^\/(cashe\.v1|grpc)\./.test(path)) return false;
  // grpcurl does not print the message of an unimplemented reflection service.
  const isReflection = path.startsWith('/grpc.reflection.');
  rejectCall(
    stream,
    isReflection ? status.FAILED_PRECONDITION : status.UNIMPLEMENTED,
    raftPortText,
  );
  return true;
}

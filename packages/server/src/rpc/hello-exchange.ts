import { randomUUID } from 'node:crypto';
import type { Logger, PeerIntroduction, TransportHandler } from '@cashe/host';
import type { LogEnd, PeerHello } from '@cashe/proto';
import { status } from '@grpc/grpc-js';
import type { CallRejection } from './errors.js';
import { buildHello, checkHello, introduction, type LocalIdentity, shownName } from './hello.js';
import type { TransportOptions } from './options.js';
import { callerError, type PeerMaterial } from './peer-tls.js';

/** The host's transport callbacks, plus optional callbacks for identity conflicts. */
export interface PeerHandler extends TransportHandler {
  /** Called when a node of another cluster expects its member `toNodeId` at this address. */
  onForeignCluster?(clusterId: string, peer: PeerIntroduction, toNodeId: string): void;
  /** Called when a peer that has been through fewer recoveries connects. */
  onOutdatedPeer?(peer: PeerIntroduction, logEnds: readonly LogEnd[]): void;
  /** Called with the recoveries of shards that a peer knows of, before any of its messages. */
  onRecoveredShards?(logs: readonly LogEnd[]): void;
  /** Called when a peer has been through more recoveries. Returns true to end the connection. */
  onRecoveredPeer?(peer: PeerIntroduction): boolean;
  /**
   * Called when a peer rejects this node because another process already runs with its identity.
   */
  onDuplicate?(reason: string): void;
}

/** The cluster that this node belongs to, known once it has bootstrapped or joined. */
export interface Attachment {
  readonly clusterId: string;
  /** How often `cashe recover` has restarted the history of this node. */
  readonly recoveries?: number;
  logs?(): PeerHello['logs'];
  /** A hash of the current cluster settings, which can change at runtime. */
  readonly settingsHash: number;
  readonly handler: PeerHandler;
}

/** `logOnce` logs at most this many distinct messages per LOG_WINDOW_MS. */
const LOGGED_MESSAGES_MAX = 64;
const LOG_WINDOW_MS = 600_000;
const ADDRESS_CHARS_MAX = 300;

/** The peer handshake: builds this node's hello, and accepts or rejects the hellos of peers. */
export class HelloExchange {
  readonly processId: string = randomUUID();
  readonly #identity: LocalIdentity;
  readonly #logger: Logger;
  readonly #material: PeerMaterial;
  /** Returns the node id of the member that has this node uid. */
  readonly #ownerOf: (nodeUid: string) => string | undefined;
  readonly #checkDuplicate: (hello: PeerHello) => CallRejection | undefined;
  readonly #logged = new Set<string>();
  #windowStartMs = performance.now();
  #attachment: Attachment | undefined;
  /** The last hello that expected a member with this node's id before it had a cluster. */
  #early: PeerHello | undefined;

  constructor(
    { identity, logger, tls }: Pick<TransportOptions, 'identity' | 'logger' | 'tls'>,
    ownerOf: (nodeUid: string) => string | undefined,
    checkDuplicate: (hello: PeerHello) => CallRejection | undefined,
  ) {
    this.#checkDuplicate = checkDuplicate;
    this.#identity = identity;
    this.#logger = logger;
    this.#material = tls;
    this.#ownerOf = ownerOf;
  }

  get attachment(): Attachment | undefined {
    return this.#attachment;
  }

  attach(attachment: Attachment): void {
    this.#attachment = attachment;
  }

  get hasEarlyCaller(): boolean {
    return this.#early !== undefined;
  }

  reportEarlyCaller(): void {
    this.#reportIfForeign(this.#early);
    this.#early = undefined;
  }

  /** Builds this node's hello. `clusterId` is empty until the node belongs to a cluster. */
  hello(toNodeId: string): PeerHello {
    const attached = this.#attachment;
    const hello = buildHello(
      this.#identity,
      attached?.clusterId ?? '',
      attached?.settingsHash ?? 0,
      toNodeId,
    );
    const recoveries = attached?.recoveries || undefined;
    const logs = attached?.logs?.() ?? { ends: [], recoveredShards: [] };
    return { ...hello, logs, processId: this.processId, recoveries };
  }

  /**
   * Takes note of the recoveries in a peer's response. Returns an error if the peer was recovered
   * without this node. It would report each replica here as removed, and so have it deleted.
   */
  recoveryError(hello: PeerHello): string | undefined {
    const { recoveries = 0, handler } = this.#attachment ?? {};
    handler?.onRecoveredShards?.(hello.logs?.recoveredShards ?? []);
    if ((hello.recoveries ?? 0) <= recoveries) return undefined;
    return handler?.onRecoveredPeer?.(introduction(hello)) ? 'it was recovered' : undefined;
  }

  /**
   * Verifies a peer's hello. Returns a gRPC error if it is rejected, and otherwise this node's
   * cluster id and message handler.
   */
  check(hello: PeerHello | undefined, call: object): CallRejection | Attachment {
    const error = hello && callerError(this.#material, call, hello.nodeId);
    if (error !== undefined) {
      this.logOnce(`peer refused: ${error}`);
      return { code: status.PERMISSION_DENIED, details: error };
    }
    const attached = this.#attachment;
    if (attached === undefined) {
      if (hello?.clusterId && hello.toNodeId === this.#identity.nodeId) this.#early = hello;
      const details = `node ${this.#identity.nodeId} belongs to no cluster yet`;
      return { code: status.UNAVAILABLE, details };
    }
    const { nodeId, nodeUid } = this.#identity;
    const expected = { clusterId: attached.clusterId, nodeId, nodeUid };
    const rejection =
      checkHello(hello, expected) ??
      this.#checkOwner(hello) ??
      (hello && this.#checkDuplicate(hello));
    if (rejection === undefined) {
      const isOutdated = hello && (hello.recoveries ?? 0) < (attached.recoveries ?? 0);
      if (isOutdated)
        attached.handler.onOutdatedPeer?.(introduction(hello), hello.logs?.ends ?? []);
      attached.handler.onRecoveredShards?.(hello?.logs?.recoveredShards ?? []);
      return attached;
    }
    if (rejection.code === status.UNAVAILABLE) return rejection;
    this.logOnce(`peer refused: ${rejection.details}`);
    this.#reportIfForeign(hello);
    return rejection;
  }

  #reportIfForeign(hello: PeerHello | undefined): void {
    const { clusterId, handler } = this.#attachment ?? {};
    if (!hello?.clusterId || hello.toNodeId === '' || hello.clusterId === clusterId) return;
    const clientAddress = hello.clientAddress.slice(0, ADDRESS_CHARS_MAX);
    const peer = { ...introduction(hello), nodeId: shownName(hello.nodeId), clientAddress };
    handler?.onForeignCluster?.(shownName(hello.clusterId), peer, shownName(hello.toNodeId));
  }

  /**
   * Rejects a hello whose node uid belongs to a member with a different node id. Otherwise the
   * sender could replace that member's address with its own.
   */
  #checkOwner(hello: PeerHello | undefined): CallRejection | undefined {
    const owner = this.#ownerOf(hello?.nodeUid ?? '');
    if (hello === undefined || owner === undefined || owner === hello.nodeId) return undefined;
    const details = `NODE_MISMATCH: ${shownName(hello.nodeId)} has the data directory of ${owner}`;
    return { code: status.FAILED_PRECONDITION, details };
  }

  /** Logs a warning once, for errors that recur each time a peer reconnects. */
  logOnce(message: string): void {
    if (this.#logged.has(message)) return;
    if (this.#logged.size >= LOGGED_MESSAGES_MAX) {
      // Messages quote peer input, so a peer could otherwise flood the log by varying that input.
      if (performance.now() - this.#windowStartMs < LOG_WINDOW_MS) return;
      this.#logged.clear();
    }
    if (this.#logged.size === 0) this.#windowStartMs = performance.now();
    this.#logged.add(message);
    this.#logger.warn(message);
  }
}

export function isRejection(checked: CallRejection | Attachment): checked is CallRejection {
  return 'code' in checked;
}

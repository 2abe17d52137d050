import { randomUUID } from 'node:crypto';
import type { Logger, PeerIntroduction, TransportHandler } from '@cashe/host';
import type { PeerHello } from '@cashe/proto';
import { status } from '@grpc/grpc-js';
import type { Refusal } from './errors.js';
import { buildHello, checkHello, introduction, type LocalIdentity, shownName } from './hello.js';
import type { TransportOptions } from './options.js';
import { callerError, type PeerMaterial } from './peer-tls.js';

/** The host's side of the transport, with what only some hosts care for. */
export interface PeerHandler extends TransportHandler {
  /** A member of another cluster counts this node, by its node id, as a member too (R25). */
  onForeignCluster?(clusterId: string, peer: PeerIntroduction): void;
  /** A peer is connected to another process with this node's identity. */
  onDuplicate?(reason: string): void;
}

/** The cluster a node belongs to; known only once it founded or joined one. */
export interface Attachment {
  readonly clusterId: string;
  /** As it is now: settings change while nodes serve (R33). */
  readonly settingsHash: number;
  readonly handler: PeerHandler;
}

/** Reasons remembered so that each is logged once; further ones wait until these are forgotten. */
const REMEMBERED_MAX = 64;
const REMEMBERED_MS = 600_000;

/** Says who this node is, and decides by their hellos which nodes are served. */
export class HelloExchange {
  readonly processId: string = randomUUID();
  readonly #identity: LocalIdentity;
  readonly #logger: Logger;
  readonly #material: PeerMaterial;
  /** The id of the member with that data directory. */
  readonly #ownerOf: (nodeUid: string) => string | undefined;
  readonly #checkDuplicate: (hello: PeerHello) => Refusal | undefined;
  readonly #logged = new Set<string>();
  #rememberedSinceMs = performance.now();
  #attachment: Attachment | undefined;

  constructor(
    { identity, logger, tls }: Pick<TransportOptions, 'identity' | 'logger' | 'tls'>,
    ownerOf: (nodeUid: string) => string | undefined,
    checkDuplicate: (hello: PeerHello) => Refusal | undefined,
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

  /** This node's hello; it has no clusterId before the node belongs to a cluster. */
  hello(toNodeId: string): PeerHello {
    const attached = this.#attachment;
    const hello = buildHello(
      this.#identity,
      attached?.clusterId ?? '',
      attached?.settingsHash ?? 0,
      toNodeId,
    );
    return { ...hello, processId: this.processId };
  }

  /** The refusal of a peer that introduced itself in this call, or what it may talk to. */
  check(hello: PeerHello | undefined, call: object): Refusal | Attachment {
    const problem = hello && callerError(this.#material, call, hello.nodeId);
    if (problem !== undefined) {
      this.logOnce(`peer refused: ${problem}`);
      return { code: status.PERMISSION_DENIED, details: problem };
    }
    const attached = this.#attachment;
    if (attached === undefined) {
      const details = `node ${this.#identity.nodeId} belongs to no cluster yet`;
      return { code: status.UNAVAILABLE, details };
    }
    const { nodeId, nodeUid } = this.#identity;
    const expected = { clusterId: attached.clusterId, nodeId, nodeUid };
    const refusal =
      checkHello(hello, expected) ??
      this.#checkOwner(hello) ??
      (hello && this.#checkDuplicate(hello));
    if (refusal === undefined) return attached;
    if (refusal.code === status.UNAVAILABLE) return refusal;
    this.logOnce(`peer refused: ${refusal.details}`);
    if (hello !== undefined && hello.clusterId !== '' && hello.toNodeId === nodeId) {
      if (hello.clusterId !== attached.clusterId) {
        attached.handler.onForeignCluster?.(hello.clusterId, introduction(hello));
      }
    }
    return refusal;
  }

  /** A data directory is one node's: nobody else may speak for it, or say where it listens. */
  #checkOwner(hello: PeerHello | undefined): Refusal | undefined {
    const owner = this.#ownerOf(hello?.nodeUid ?? '');
    if (hello === undefined || owner === undefined || owner === hello.nodeId) return undefined;
    const details = `NODE_MISMATCH: ${shownName(hello.nodeId)} has the data directory of ${owner}`;
    return { code: status.FAILED_PRECONDITION, details };
  }

  /** Warns of something that peers repeat with every attempt. */
  logOnce(message: string): void {
    if (this.#logged.has(message)) return;
    if (this.#logged.size >= REMEMBERED_MAX) {
      // Reasons quote what was sent: whoever varies it must not fill the log.
      if (performance.now() - this.#rememberedSinceMs < REMEMBERED_MS) return;
      this.#logged.clear();
    }
    if (this.#logged.size === 0) this.#rememberedSinceMs = performance.now();
    this.#logged.add(message);
    this.#logger.warn(message);
  }
}

export function isRejection(verdict: Refusal | Attachment): verdict is Refusal {
  return 'code' in verdict;
}

/** RequestVote and TimeoutNow as unary RPCs. A vote call stays open until the replica responds. */
import { CodecError } from '@cashe/codec';
import type { TimerHandle } from '@cashe/host';
import {
  type PeerHello,
  TimeoutNowRequest as TimeoutNow,
  TimeoutNowResponse as TimeoutNowResult,
  RequestVoteRequest as VoteRequest,
  RequestVoteResponse as VoteResponse,
} from '@cashe/proto';
import type {
  GoneNotice,
  Message,
  ReplicaId,
  RequestVoteRequest,
  RequestVoteResponse,
  TimeoutNowRequest,
} from '@cashe/raft';
import { type Client, type sendUnaryData, status } from '@grpc/grpc-js';
import { tryDecode } from './errors.js';
import { shownName } from './hello.js';
import { type HelloExchange, isRejection } from './hello-exchange.js';
import type { TransportOptions } from './options.js';
import type { PeerRegistry } from './peer-registry.js';
import { asBuffer } from './raft-codec.js';
import { callUnary, serveUnary, type UnaryHandler } from './service.js';

type OnMessage = (group: number, message: Message) => void;

/**
 * Requests a vote, and passes the response to `onMessage`. The call has no deadline, because a slow
 * vote still counts. The voter ends it, or the keepalive does if the voter hangs.
 */
export function requestVote(
  client: Client,
  hello: PeerHello,
  group: number,
  request: RequestVoteRequest,
  onMessage: OnMessage,
): void {
  const { from, to, term, preVote, lastLogIndex, lastLogTerm, leadershipTransfer } = request;
  const head = { hello, group, from, to, term, heldIndex: request.heldIndex };
  const wire = { ...head, preVote, lastLogIndex, lastLogTerm, leadershipTransfer };
  const bytes = asBuffer(VoteRequest.encode(wire).finish());
  callUnary(client, 'requestVote', bytes, Number.POSITIVE_INFINITY, (error, reply) => {
    if (error !== null || reply === undefined) return; // Raft retries lost vote requests.
    const message = readVoteResponse(request, reply);
    if (message !== undefined) onMessage(group, message);
  });
}

/** Returns undefined for a malformed response, which is treated as a lost message. */
function readVoteResponse(
  request: RequestVoteRequest,
  bytes: Buffer,
): RequestVoteResponse | GoneNotice | undefined {
  const reply = tryDecode(() => VoteResponse.decode(bytes));
  if (reply instanceof CodecError) return undefined;
  const { term, voteGranted, clusterTimeMs, clusterTimeTerm, gone } = reply;
  const from = request.to;
  const to = request.from;
  if (gone) return { kind: 'goneNotice', from, to, term };
  return {
    kind: 'requestVoteResponse',
    from,
    to,
    term,
    preVote: request.preVote,
    voteGranted,
    grantedAfterRollback: reply.grantedAfterRollback,
    requestTerm: request.term,
    clusterTime: clusterTimeMs,
    clusterTimeTerm,
  };
}

/** Asks a replica to start an election now, for a leader transfer. The response is ignored. */
export function timeoutNow(
  client: Client,
  hello: PeerHello,
  group: number,
  request: TimeoutNowRequest,
  timeoutMs: number,
): void {
  const { from, to, term, validTicks, clusterTime: clusterTimeMs } = request;
  const message = { hello, group, from, to, term, validTicks, clusterTimeMs };
  const bytes = asBuffer(TimeoutNow.encode(message).finish());
  callUnary(client, 'timeoutNow', bytes, timeoutMs, () => undefined);
}

/** A vote request that waits for the replica's decision. */
interface PendingVote {
  readonly group: number;
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly timer: TimerHandle;
  readonly callback: sendUnaryData<Buffer>;
}

/** Serves incoming RequestVote and TimeoutNow calls. */
export class VoteServer {
  readonly #options: TransportOptions;
  readonly #hellos: HelloExchange;
  readonly #registry: PeerRegistry;
  /** Open vote calls, keyed by `keyOf`. Limited to `pendingVotesMax`. */
  readonly #pending = new Map<string, PendingVote>();

  constructor(options: TransportOptions, hellos: HelloExchange, registry: PeerRegistry) {
    this.#options = options;
    this.#hellos = hellos;
    this.#registry = registry;
  }

  readonly onRequestVote: UnaryHandler = serveUnary(
    VoteRequest.decode,
    (request, callback, call) => {
      const { group, from, to, term, preVote, lastLogIndex, lastLogTerm } = request;
      const onMessage = this.#checked(request, call, callback);
      if (onMessage === undefined) return;
      const key = keyOf(group, from, to, term, preVote);
      this.#settle(key, { code: status.ABORTED, details: 'replaced by a newer request' });
      if (this.#pending.size >= this.#options.limits.pendingVotesMax) {
        callback({ code: status.RESOURCE_EXHAUSTED, details: 'too many vote requests' });
        return;
      }
      const late = { code: status.DEADLINE_EXCEEDED, details: 'the replica did not respond' };
      const { limits, scheduler } = this.#options;
      const timer = scheduler.after(limits.voteTimeoutMs, () => this.#settle(key, late));
      this.#pending.set(key, { group, from, to, timer, callback });
      const { leadershipTransfer, heldIndex } = request;
      const campaign = { preVote, lastLogIndex, lastLogTerm, leadershipTransfer, heldIndex };
      onMessage(group, { kind: 'requestVoteRequest', from, to, term, ...campaign });
    },
  );

  readonly onTimeoutNow: UnaryHandler = serveUnary(TimeoutNow.decode, (request, callback, call) => {
    const onMessage = this.#checked(request, call, callback);
    if (onMessage === undefined) return;
    const { group, from, to, term, validTicks, clusterTimeMs: clusterTime } = request;
    onMessage(group, { kind: 'timeoutNowRequest', from, to, term, validTicks, clusterTime });
    callback(null, asBuffer(TimeoutNowResult.encode({}).finish()));
  });

  /** Sends the replica's vote to the candidate. Returns false if the call has already ended. */
  respond(group: number, message: RequestVoteResponse): boolean {
    const { from, to, requestTerm, preVote, term, voteGranted, clusterTimeTerm } = message;
    const key = keyOf(group, to, from, requestTerm, preVote);
    const clusterTimeMs = message.clusterTime;
    const { grantedAfterRollback } = message;
    return this.#complete(key, {
      term,
      voteGranted,
      grantedAfterRollback,
      clusterTimeMs,
      clusterTimeTerm,
      gone: false,
    });
  }

  /** Notifies a candidate that it was removed. Returns false if it has no open vote call. */
  respondGone(group: number, message: GoneNotice): boolean {
    const { to, term } = message;
    let found = false;
    for (const [key, vote] of this.#pending) {
      // Match only the group and the candidate. The candidate may have addressed this node by the
      // replica id that it had before it rejoined.
      if (vote.group !== group || vote.from !== to) continue;
      const none = { clusterTimeMs: 0, clusterTimeTerm: 0 };
      const gone = { term, voteGranted: false, ...none, gone: true };
      found = this.#complete(key, gone) || found;
    }
    return found;
  }

  /** Fails all open vote calls. */
  close(): void {
    const stopping = { code: status.UNAVAILABLE, details: 'the node is stopping' };
    for (const key of [...this.#pending.keys()]) this.#settle(key, stopping);
  }

  /** Verifies the sender and returns the message handler. Otherwise rejects the call. */
  #checked(
    request: VoteRequest | TimeoutNow,
    call: object,
    callback: sendUnaryData<Buffer>,
  ): OnMessage | undefined {
    const checked = this.#hellos.check(request.hello, call);
    if (isRejection(checked)) {
      callback(checked);
      return undefined;
    }
    const { group, from, to } = request;
    const hello = request.hello!; // `check` rejects a missing hello.
    if (from === 0 || to === 0 || !this.#registry.mayCarry(hello, { group, replicaId: from })) {
      const details = `replica ${from} does not belong to node ${shownName(hello.nodeId)}`;
      callback({ code: status.FAILED_PRECONDITION, details });
      return undefined;
    }
    return (groupId, message) => checked.handler.onMessage(groupId, message);
  }

  #complete(key: string, response: VoteResponse): boolean {
    const vote = this.#pending.get(key);
    if (vote === undefined) return false;
    this.#pending.delete(key);
    vote.timer.cancel();
    vote.callback(null, asBuffer(VoteResponse.encode(response).finish()));
    return true;
  }

  #settle(key: string, rejection: { readonly code: status; readonly details: string }): void {
    const vote = this.#pending.get(key);
    if (vote === undefined) return;
    this.#pending.delete(key);
    vote.timer.cancel();
    vote.callback(rejection);
  }
}

function keyOf(
  group: number,
  from: ReplicaId,
  to: ReplicaId,
  term: number,
  preVote: boolean,
): string {
  return `${group}/${from}/${to}/${term}/${preVote}`;
}

/**
 * Sends one request of a connection at a time: reads to the local replica if possible, a unit that
 * spans shards to the driver, and everything else through the principal's proxy session.
 */
import { awaitApplied, runAcrossShards } from '@cashe/client/commands';
import type { Caller, CasheError, Core, OpCall } from '@cashe/client/core';
import {
  blankFor,
  type CommandRequest,
  type CommandResult,
  decodeCommandResult,
  encodeCommandRequest,
  encodeReply,
  type Op,
  type OpPayload,
  opFor,
  type ReadResult,
  type Reply,
  STALLING_BYTES_MIN,
  transferMs,
} from '@cashe/codec';
import type { LocalRead } from '@cashe/host';
import { errorText } from '../../system/errors.js';
import { realClock } from '../../system/real-time.js';
import { type CallFailure, failureOf, failureOfOp } from '../shared/failure.js';
import type { SettledOp } from '../shared/ops.js';
import { runOps } from '../shared/proxy-sessions.js';
import type { PendingUnit } from './pending-unit.js';
import type { PipelineOwner } from './pipeline-owner.js';
import type { PortState } from './port-state.js';

/** Each request ends with one of these calls, possibly before `send` returns. */
export interface RequestListener {
  /** The units without a reply have not run. */
  onResult(result: CommandResult): void;
  onFailure(failure: CallFailure): void;
}

const timedOut: CallFailure = {
  code: 'DEADLINE_EXCEEDED',
  outcome: 'notCommitted',
  message: 'the command could not be run before its deadline',
};

export class RequestSender implements Caller {
  readonly isStale = false;
  /** A connection has one request in flight, and the session's other calls are not its own. */
  readonly isUnordered = true;
  /** It holds for further requests, until `resetDeadline`. */
  deadlineMs = 0;
  startedMs = 0;
  /** Whether the last request only reads. */
  isQuery = false;
  /** Set while the request's op is being submitted. */
  request: CommandRequest | undefined = undefined;
  readonly #owner: PipelineOwner;
  readonly #port: PortState;
  readonly #listener: RequestListener;
  /** From its first script on, the connection's requests carry its id. */
  #usesScripts = false;
  #core: Core | undefined;
  // At most one of these three is set, depending on where the request is.
  #call: OpCall | undefined;
  #localRead: LocalRead | undefined;
  #cancels: (() => void)[] | undefined;

  constructor(owner: PipelineOwner, listener: RequestListener) {
    this.#owner = owner;
    this.#port = owner.port;
    this.#listener = listener;
  }

  resetDeadline(): void {
    this.deadlineMs = 0;
  }

  send(units: readonly PendingUnit[]): void {
    const first = units[0]!;
    this.isQuery = true;
    for (const unit of units) {
      this.isQuery &&= unit.isReadOnly;
      this.#usesScripts ||= unit.isScripting;
    }
    if (this.deadlineMs === 0) this.#setDeadline(first);
    else if (this.#failIfLate()) return;
    if (first.way === 'acrossShards') {
      this.#drive(first).catch((error: unknown) => this.#owner.crash(error));
    } else if (this.isQuery) {
      this.#readLocally(units);
    } else {
      this.#sendAsOp(units);
    }
  }

  /** Stops waiting for the request in flight, which fails. */
  abort(reason: string): void {
    if (this.#call !== undefined) this.#core?.abort(this.#call, reason);
    for (const cancel of this.#cancels ?? []) cancel();
    if (this.#localRead === undefined) return;
    this.#fail({ code: 'ABORTED', outcome: 'notCommitted', message: reason });
  }

  #setDeadline({ hasLongDeadline, bytes }: PendingUnit): void {
    const { callDeadlineMs, callDeadlineMsMax } = this.#port.portLimits;
    const timeoutMs = hasLongDeadline ? callDeadlineMsMax : callDeadlineMs;
    this.startedMs = realClock.nowMs();
    this.deadlineMs = this.startedMs + timeoutMs + transferMs(bytes);
  }

  #failIfLate(): boolean {
    const isLate = this.#port.dispatcher.calls.deadlineClockMs() > this.deadlineMs;
    if (isLate) this.#fail(timedOut);
    return isLate;
  }

  async #drive(unit: PendingUnit): Promise<void> {
    const { origin, database, protocol } = this.#owner;
    const { dispatcher, shards } = this.#port;
    const cancels: (() => void)[] = [];
    this.#cancels = cancels;
    const onCancelled = (cancel: () => void): void => void cancels.push(cancel);
    const options = { deadlineMs: this.deadlineMs, isStale: false, onCancelled };
    const run = async (op: Op): Promise<SettledOp> =>
      (await runOps(dispatcher.core(origin.principal, op.kind === 'query'), [op], options))[0]!;
    const scripts = unit.scripts.map(({ source }) => source);
    const target = shards.of({ database, protocol, run, scripts });
    const drive = async (): Promise<Reply> => {
      const reply = await runAcrossShards(unit, target);
      // Invalidate the client's cache first. Shards report only what they have applied.
      if (this.#owner.tracking !== undefined && !unit.isReadOnly) await awaitApplied(unit, target);
      return reply;
    };
    await drive().then(
      (reply) => this.#succeed({ replies: [encodeReply(reply, protocol)], missingScripts: [] }),
      (error: unknown) => this.#fail(failureOf(error) ?? unknownOutcome(errorText(error))),
    );
  }

  #requestOf(units: readonly PendingUnit[]): CommandRequest {
    const { database, protocol, tracking } = this.#owner;
    const { sources: scripts, suppliesScripts } = units[0]!;
    const writer = tracking === undefined || this.isQuery ? 0 : tracking.writer;
    const connection = this.#usesScripts && this.#port.hasOldMember === false ? this.#owner.id : 0;
    return { database, protocol, units, scripts, suppliesScripts, writer, connection };
  }

  #readLocally(units: readonly PendingUnit[]): void {
    const read: LocalRead = {
      kind: 'commands',
      origin: this.#owner.origin,
      deadlineMs: this.deadlineMs,
      startedMs: this.startedMs,
      key: units[0]!.key,
      request: this.#requestOf(units),
      done: (result) => {
        if (this.#localRead !== read) return;
        this.#localRead = undefined;
        if (result !== undefined) this.#report(result);
        else if (!this.#failIfLate()) this.#sendAsOp(units);
      },
    };
    this.#localRead = read;
    this.#port.dispatcher.calls.readLocal(read);
  }

  #sendAsOp(units: readonly PendingUnit[]): void {
    const { bytes } = units[0]!;
    if (bytes < STALLING_BYTES_MIN) {
      this.#submit(units);
      return;
    }
    // Encoding and forwarding the request copies it several times.
    const pause = { reason: 'transfer', msMax: transferMs(bytes) } as const;
    this.#port.dispatcher.calls.pause(pause, () => this.#submit(units));
  }

  #submit(units: readonly PendingUnit[]): void {
    try {
      this.#core = this.#port.dispatcher.core(this.#owner.origin.principal, this.isQuery);
      this.#submitTo(this.#core, units);
    } catch (error) {
      const failure = failureOf(error);
      if (failure === undefined) this.#owner.crash(error);
      else this.#fail(failure);
    }
  }

  #submitTo(core: Core, units: readonly PendingUnit[]): void {
    const request = this.#requestOf(units);
    const value = this.isQuery ? encodeCommandRequest(request) : blankFor(request);
    // The margin covers the routing key and the op's framing.
    if (!core.hasRoom(value.length + 4096)) {
      core.onceRoom(this.deadlineMs, () => this.#report({ replies: [], missingScripts: [] }));
      return;
    }
    const routingKey = this.#port.shards.routingKeyOf(units[0]!.key, request.database);
    const op = (this.isQuery ? opFor.query : opFor.execute)(routingKey, value);
    this.request = request;
    const call = core.submit(this, op, 0);
    this.request = undefined;
    if (!call.isSettled) this.#call = call;
  }

  onWritten(
    _index: number,
    _revision: number,
    _found: boolean,
    _isApplied: boolean,
    payload: OpPayload | undefined,
  ): void {
    this.#onEncoded(payload?.result);
  }

  onRead(_index: number, result: ReadResult): void {
    this.#onEncoded(result.value);
  }

  onFailed(_index: number, error: CasheError): void {
    this.#fail(failureOfOp(error));
  }

  #onEncoded(encoded: Uint8Array | undefined): void {
    let result: CommandResult;
    try {
      result = decodeCommandResult(encoded ?? new Uint8Array(0));
    } catch (error) {
      this.#fail(malformedResult(errorText(error)));
      return;
    }
    this.#succeed(result);
  }

  #succeed(result: CommandResult): void {
    const { tracking } = this.#owner;
    this.#forgetRequest();
    if (tracking === undefined || this.isQuery) this.#report(result);
    else tracking.afterWrite(() => this.#report(result));
  }

  #report(result: CommandResult): void {
    try {
      this.#listener.onResult(result);
    } catch (error) {
      this.#owner.crash(error);
    }
  }

  #fail(failure: CallFailure): void {
    this.#forgetRequest();
    try {
      this.#listener.onFailure(failure);
    } catch (error) {
      this.#owner.crash(error);
    }
  }

  #forgetRequest(): void {
    this.#call = undefined;
    this.#localRead = undefined;
    this.#cancels = undefined;
  }
}

export function malformedResult(reason: string): CallFailure {
  return unknownOutcome(`the leader's result is malformed: ${reason}`);
}

function unknownOutcome(message: string): CallFailure {
  return { code: 'UNKNOWN_OUTCOME', outcome: 'unknown', message };
}

/**
 * The interface through which a frontend runs requests, within the limits that all protocols share.
 */

import type { Bytes, CommandArgs, CommandUnit, Op, Origin, Protocol } from '@cashe/codec';
import { resolveCommand } from '@cashe/commands';
import type { CallTrace, Core } from '@cashe/engine';
import type { BlockedCommand } from '@cashe/engine/commands';
import type { SettledOp } from '@cashe/engine/handlers';
import type { Calls } from '@cashe/host';
import type {
  ClientAuthenticator,
  InputTurns,
  OutputOwner,
  OutputQuota,
  TrafficMeters,
} from './clients.js';

/**
 * A client that closes its connection after waiting this long has given up on its commands. One
 * that closes it earlier may just need no replies, and expects its commands to run.
 */
export const GIVE_UP_MS_MIN = 500;

/** After a `long` hang, TCP may take a while to deliver what a client has sent. */
export type Hang = 'short' | 'long';

/**
 * This interface is used for every command, so the node passes its dispatcher without an adapter.
 */
export interface RequestDispatch {
  /** The host: local reads, the topology, the node's status and admin calls. */
  readonly calls: Calls;
  readonly authenticator: ClientAuthenticator;
  readonly clients: TrafficMeters;
  readonly largeInputs: InputTurns;
  readonly output: { open(origin: Origin, owner: OutputOwner): OutputQuota };
  readonly blocking: BlockingRunner;
  /** Undefined without metrics. */
  readonly reporters: FrontendReporters | undefined;
  /**
   * Returns the proxy session that runs a principal's commands exactly once. The frontend must
   * enforce its own quotas. `isReadOnly` selects a separate session, whose reads wait for no
   * writes.
   */
  core(principal: string, isReadOnly: boolean): Core;
  /** Submits the ops to `core` and resolves to their results, in order, once all have settled. */
  runOps(core: Core, ops: readonly Op[], options: OpRunOptions): Promise<readonly SettledOp[]>;
  /** The hang through which the client's input may have waited. Each client gets a hang once. */
  takeHang(client: object): Hang | undefined;
  /**
   * After a hang, the proxy sessions send nothing while `isInDoubt` returns true, so that the
   * frontend can abort the writes of clients that have left. Returns a function that removes it.
   */
  checkWritersAfterHang(isInDoubt: () => boolean): () => void;
  /** Resolves once the input that waits in the sockets has been delivered, after 50 ms or more. */
  pollSockets(): Promise<void>;
  /** Runs a callback, and logs its exception instead of letting it stop the node. */
  contain(where: string, callback: () => void): void;
}

export interface OpRunOptions {
  /** The call's deadline, as an absolute time on the SDK core's clock. */
  readonly deadlineMs: number;
  readonly isStale: boolean;
  readonly trace?: CallTrace | undefined;
  /**
   * Registers a listener for cancellation, which fails the call's unfinished ops. A write that was
   * already sent may still take effect.
   */
  readonly onCancelled: (listener: () => void) => void;
  /** See `Caller.onCommitted`. */
  readonly onCommitted?: (() => void) | undefined;
}

/** The frontend through which a call arrived. */
export type Frontend = 'session' | 'unary' | 'rest' | 'redis';

export interface CallReporter {
  /**
   * Records a call or Session batch that completed after `ms`. `verb` is the command (`get`,
   * `setMany`, `addMember` …) or the batch kind (`write`, `read`, `open`, `close`). `code` is the
   * error code, or `OK`.
   */
  responded(verb: string, code: string, ms: number): void;
}

interface FrontendReporters {
  calls(frontend: Frontend): CallReporter;
  rejected(reason: 'bytesInFlight' | 'malformed' | 'slowReader'): void;
}

/** The blocked commands of all frontends, which share one quota. */
export interface BlockingRunner {
  readonly blockedCount: number;
  run(request: BlockingRequest): BlockedCall;
}

export interface BlockingRequest {
  readonly origin: Origin;
  readonly database: number;
  readonly protocol: Protocol;
  readonly args: CommandArgs;
  /**
   * Runs a command or transaction exactly once, and reports a failure as an error reply.
   * `isRetryable` means that the cluster was unavailable and the unit certainly did not run.
   * `mayPop` is set if the leader has woken the client to take an element.
   */
  execute(
    unit: CommandUnit,
    done: (reply: Bytes, isRetryable?: boolean) => void,
    mayPop: boolean,
  ): void;
  /** Receives the encoded reply. */
  done(reply: Bytes): void;
}

export type BlockedCall = Pick<BlockedCommand<Bytes>, 'cancel' | 'unblock'>;

/** Whether the command may block, so that `BlockingRunner.run` must run it. */
export function mayBlock(args: CommandArgs): boolean {
  const command = resolveCommand(args);
  if (typeof command === 'string' || command.blocking === undefined) return false;
  return command.group !== 'stream' || args.some((arg) => /^block$/i.test(arg));
}

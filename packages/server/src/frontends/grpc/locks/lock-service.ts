/** The gRPC Locks service. */

import type { Origin } from '@cashe/codec';
import { AccessChecks } from '@cashe/codec';
import { followHolder, type HolderState } from '@cashe/engine/api';
import {
  acquireLock,
  CallError,
  decodeAcquireRequest,
  decodeGetHolderRequest,
  decodeRenewRequest,
  failureOf,
  getHolder,
  holderResponse,
  type LockCall,
  readHolder,
  registerKey,
  releaseLock,
  renewLock,
  requireLockKey,
  waitMsWithin,
} from '@cashe/engine/handlers';
import { realClock } from '@cashe/frontend/system';
import {
  type AcquireRequest,
  type AcquireResponse,
  type GetHolderRequest,
  type GetHolderResponse,
  LocksService,
  type ObserveRequest,
  type ObserveResponse,
  type ReleaseRequest,
  type ReleaseResponse,
  type RenewRequest,
  type RenewResponse,
} from '@cashe/proto';
import type { Server, ServerWritableStream } from '@grpc/grpc-js';
import type { Dispatcher } from '../../shared/dispatcher.js';
import type { PrincipalOf } from '../principal.js';
import { type Received, receiving } from '../received.js';
import { toStatus } from '../status.js';
import type { StreamGuard } from '../stream-guard.js';
import type { UnaryHandler, UnaryMethods } from '../unary-methods.js';
import { LocalWatch } from './local-watch.js';
import { LockWaits } from './waits.js';

const definition = {
  acquire: receiving(LocksService.acquire, decodeAcquireRequest),
  register: receiving(LocksService.register, decodeAcquireRequest),
  renew: receiving(LocksService.renew, decodeRenewRequest),
  release: receiving(LocksService.release, decodeRenewRequest),
  getHolder: receiving(LocksService.getHolder, decodeGetHolderRequest),
  observe: receiving(LocksService.observe, decodeGetHolderRequest),
};

type ObserveCall = ServerWritableStream<Received<ObserveRequest>, ObserveResponse>;

interface LockServiceOptions {
  readonly dispatcher: Dispatcher;
  readonly unary: UnaryMethods;
  /** Observers count as watches. */
  readonly watches: StreamGuard;
  readonly principalOf: PrincipalOf;
  readonly isTls: boolean;
}

export class LockService {
  readonly #options: LockServiceOptions;
  readonly #waits: LockWaits;
  readonly #checks: AccessChecks;

  constructor(options: LockServiceOptions) {
    this.#options = options;
    this.#checks = new AccessChecks(options.isTls);
    this.#waits = new LockWaits(options.dispatcher);
  }

  addToServer(server: Server): void {
    const { dispatcher, unary } = this.#options;
    unary.add(definition.acquire, 'locks.acquire', retryable(this.#taking(acquireLock)));
    unary.add(definition.register, 'locks.register', retryable(this.#taking(registerKey)));
    unary.add(definition.renew, 'locks.renew', retryable(renew));
    unary.add(definition.release, 'locks.release', retryable(release));
    unary.add(definition.getHolder, 'locks.getHolder', holder);
    const streams = { observe: definition.observe };
    server.addService(streams, {
      observe: (call: ObserveCall) => {
        this.#observe(call).catch((error: unknown) => {
          const failure = failureOf(error) ?? dispatcher.internalFailure('locks.observe', error);
          if (!call.cancelled && !call.writableEnded) call.emit('error', toStatus(failure));
        });
      },
    });
  }

  #taking(take: typeof acquireLock): UnaryHandler<AcquireRequest, AcquireResponse> {
    return async (request, call) => {
      const { origin } = call;
      const signal = call.abortSignal();
      const { run, remainingMs } = call.inSteps(request.waitMs);
      const waitMs = Math.min(request.waitMs, waitMsWithin(remainingMs));
      const mayRead = (key: string): boolean => this.#mayRead(origin, key);
      return take(request, { ...lockCallOf(origin, run), mayRead }, (key, attempt) =>
        this.#waits.contend({ origin, key, waitMs, signal }, attempt),
      );
    };
  }

  #mayRead({ principal }: Origin, key: string): boolean {
    const policy = this.#options.dispatcher.calls.access();
    return (
      policy !== undefined && this.#checks.permissionsOf(policy, principal).allows('read', key)
    );
  }

  async #observe(call: ObserveCall): Promise<void> {
    const { dispatcher, principalOf, watches } = this.#options;
    const caller = principalOf(call);
    if (!caller.ok) throw new CallError(caller.failure);
    if (!call.request.ok) throw new CallError(call.request.failure);
    const { key } = call.request.value;
    requireLockKey(key);
    if (!watches.take(call)) return;
    const changes = new LocalWatch(dispatcher, caller, key);
    const left = new AbortController();
    call.once('cancelled', () => {
      left.abort();
      void changes[Symbol.asyncDispose]();
    });
    const received = {
      verb: 'locks.observe',
      origin: caller.origin,
      leftMs: undefined,
      caller: { moveOn: (): boolean => true },
      traceparent: call.metadata.get('traceparent')[0],
      onCancelled: (): void => undefined,
    } as const;
    const read = (): Promise<HolderState> =>
      dispatcher.serve('unary', received, (context) => readHolder(key, context.inSteps().run));
    for await (const name of followHolder(changes, read, left.signal)) {
      if (call.writableEnded) return;
      await new Promise((resolve) => call.write(holderResponse(name), resolve));
    }
  }
}

const renew: UnaryHandler<RenewRequest, RenewResponse> = (request, call) =>
  renewLock(request, lockCallOf(call.origin, call.inSteps().run));

const release: UnaryHandler<ReleaseRequest, ReleaseResponse> = (request, call) =>
  releaseLock(request, lockCallOf(call.origin, call.inSteps().run));

const holder: UnaryHandler<GetHolderRequest, GetHolderResponse> = ({ key }, call) =>
  getHolder(key, call.inSteps().run);

function lockCallOf({ principal }: Origin, run: LockCall['run']): LockCall {
  const beganMs = realClock.nowMs();
  return { principal, run, elapsedMs: () => realClock.nowMs() - beganMs };
}

/** Reports an unknown outcome as UNAVAILABLE, the status that clients retry. */
function retryable<Request, Response>(
  handler: UnaryHandler<Request, Response>,
): UnaryHandler<Request, Response> {
  return (request, call) =>
    handler(request, call).catch((error: unknown) => {
      const failure = failureOf(error);
      if (failure?.code !== 'UNKNOWN_OUTCOME') throw error;
      throw new CallError({ ...failure, code: 'UNAVAILABLE' });
    });
}

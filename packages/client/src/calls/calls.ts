/** The steps that all API methods share: validating the options and submitting the ops. */

import { type Op, opRule, transferMs } from '@cashe/codec/api';
import type { AnnouncedPauses, Core } from '@cashe/engine';
import { checkedOptions, type OptionTable, watchSignal } from '@cashe/engine/api';
import {
  abortedError,
  type CallPolicy,
  type Conversion,
  SingleCaller,
  type StartSpan,
} from './callers.js';
import { ManyCaller } from './many-caller.js';
import { type ReadOptions, requireKey } from './options.js';
import type { OwnWrites } from './own-writes.js';

/**
 * The default for an omitted options argument. It is recognized by identity, to skip validation.
 */
export const noOptions: Readonly<Record<never, never>> = {};

export interface CallSettings {
  readonly timeoutMs: number;
  /** Pauses that nodes announce, which extend deadlines. Set only if `timeoutMs` is the default. */
  readonly pauses?: AnnouncedPauses | undefined;
  readonly time: { nowMs(): number };
  readonly failOpen?: boolean | undefined;
  readonly startSpan?: StartSpan | undefined;
  readonly ownWrites?: OwnWrites | undefined;
}

interface Settle<T> {
  resolve(value: T): void;
  reject(error: unknown): void;
}

export class Calls {
  readonly #core: Core;
  readonly #settings: CallSettings;

  constructor(core: Core, settings: CallSettings) {
    this.#core = core;
    this.#settings = settings;
  }

  single<T, O extends ReadOptions = ReadOptions>(
    table: OptionTable,
    key: string,
    makeOp: (options: O) => Op,
    conversion: Conversion<T>,
    given: O,
    core: Pick<Core, 'submit'> = this.#core,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      requireKey(key);
      const options = given === noOptions ? given : checkedOptions(given, table, key);
      const policy = this.policy(options, key, table);
      const op = makeOp(options);
      const span = this.#settings.startSpan?.(table.name, 1);
      this.#settings.ownWrites?.started(op);
      const { isForAll, isRemoval } = opRule(op.kind);
      const settle =
        isForAll || isRemoval ? this.#reporting([op], { resolve, reject }) : { resolve, reject };
      const sized = allowingFor(op.value.length, policy);
      const caller = new SingleCaller(key, sized, conversion, settle, span);
      this.#submit(caller, op, options.signal, core);
    });
  }

  /** Submits one read of a larger call, under that call's policy. With `name`, traces the read. */
  read<T>(
    op: Op,
    conversion: Conversion<T>,
    policy: CallPolicy,
    signal: AbortSignal | undefined,
    name?: string,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted) throw abortedError(signal, op.key);
      const span = name === undefined ? undefined : this.#settings.startSpan?.(name, 1);
      const caller = new SingleCaller(op.key, policy, conversion, { resolve, reject }, span);
      this.#submit(caller, op, signal);
    });
  }

  get leases(): Core['leases'] {
    return this.#core.leases;
  }

  failsFast(key: string): boolean {
    return this.#core.failsFast?.(key) === true;
  }

  hasRoom(bytes: number): boolean {
    return this.#core.hasRoom(bytes);
  }

  #submit<T>(
    caller: SingleCaller<T>,
    op: Op,
    signal: AbortSignal | undefined,
    core: Pick<Core, 'submit'> = this.#core,
  ): void {
    const call = core.submit(caller, op, 0);
    if (signal === undefined || call.isSettled) return;
    caller.unwatch = watchSignal(signal, () => this.#core.abort(call, 'the call was aborted'));
  }

  many<T, O extends ReadOptions = ReadOptions>(
    table: OptionTable,
    makeOps: (options: O) => Op[],
    conversion: Conversion<T>,
    given: O,
  ): Promise<T[]> {
    return new Promise((resolve, reject) => {
      const options = given === noOptions ? given : checkedOptions(given, table);
      const policy = this.policy(options, undefined, table);
      const ops = makeOps(options);
      for (const { key } of ops) requireKey(key);
      if (ops.length === 0) {
        resolve([]);
        return;
      }
      const span = this.#settings.startSpan?.(table.name, ops.length);
      for (const op of ops) this.#settings.ownWrites?.started(op);
      const settle = this.#reporting(ops, { resolve, reject });
      const bytes = ops.reduce((sum, { value }) => sum + value.length, 0);
      const sized = allowingFor(bytes, policy);
      const caller = new ManyCaller(this.#core, ops, sized, conversion, settle, span);
      const { signal } = options;
      if (signal !== undefined) caller.unwatch = watchSignal(signal, () => caller.abort());
      caller.start();
    });
  }

  /**
   * Wraps the callbacks to notify this client's local caches of the writes in `ops` just before the
   * promise settles. The caches were notified at submission too, but a read may have cached an old
   * value since then.
   */
  #reporting<T>(ops: readonly Op[], { resolve, reject }: Settle<T>): Settle<T> {
    const { ownWrites } = this.#settings;
    return {
      resolve: (value) => {
        ownWrites?.settled(ops);
        resolve(value);
      },
      reject: (error) => {
        ownWrites?.settled(ops);
        reject(error);
      },
    };
  }

  /**
   * Derives the deadline and failure mode from validated options. Throws if the signal is already
   * aborted.
   */
  policy(options: ReadOptions, key: string | undefined, table: OptionTable): CallPolicy {
    const { consistency, failOpen = this.#settings.failOpen, signal, timeoutMs } = options;
    if (signal?.aborted) throw abortedError(signal, key);
    return {
      deadlineMs: this.#settings.time.nowMs() + (timeoutMs ?? this.#settings.timeoutMs),
      pauses: timeoutMs === undefined && failOpen !== true ? this.#settings.pauses : undefined,
      isStale: consistency === 'stale',
      // `failOpen` applies only to methods that have that option, so writes never fail open.
      failsOpen: failOpen === true && 'failOpen' in table.rules,
    };
  }
}

/** Extends a default deadline by the time that sending large values may take. */
function allowingFor(bytes: number, policy: CallPolicy): CallPolicy {
  const extraMs = policy.pauses === undefined ? 0 : transferMs(bytes);
  return extraMs === 0 ? policy : { ...policy, deadlineMs: policy.deadlineMs + extraMs };
}

/** A watch of a lock's key on this node, in the form that the SDK's lock recipes take. */

import { decodeWatchPart } from '@cashe/codec';
import type { LockEvent, LockWatch } from '@cashe/engine/api';
import { CallError, holderIn } from '@cashe/engine/handlers';
import type { Authenticated } from '@cashe/frontend';
import { realClock } from '@cashe/frontend/system';
import type { Dispatcher } from '../../shared/dispatcher.js';
import { overQuota } from '../../shared/failure.js';
import { watchKeys } from '../../shared/key-watch.js';

export class LocalWatch implements LockWatch<string> {
  readonly ready: Promise<void>;
  /** A shard sends its next part only after the last was taken, which bounds this queue. */
  readonly #parts: { readonly bytes: Uint8Array; readonly taken: () => void }[] = [];
  readonly #stop: () => void;
  #wake: (() => void) | undefined;
  #error: CallError | undefined;
  #isClosed = false;
  #lastPartMs = Number.NEGATIVE_INFINITY;

  constructor(dispatcher: Dispatcher, caller: Authenticated, key: string) {
    const query = { isKey: true, prefix: key, previousValues: false, positions: [] };
    this.#stop = watchKeys(dispatcher, caller, query, {
      send: (bytes, taken) => {
        this.#lastPartMs = realClock.nowMs();
        this.#parts.push({ bytes, taken });
        this.#wake?.();
      },
      end: (failure) => {
        this.#error = new CallError(failure);
        this.#close();
      },
      drop: () => {
        this.#error = overQuota('the client has stopped reading');
        this.#close();
      },
    });
    this.ready = this.#arrival();
  }

  get silentMs(): number {
    return realClock.nowMs() - this.#lastPartMs;
  }

  async *[Symbol.asyncIterator](): AsyncIterator<LockEvent<string>> {
    for (;;) {
      await this.#arrival();
      const [part] = this.#parts;
      if (part === undefined) return;
      const { changes, gap } = decodeWatchPart(part.bytes);
      if (gap !== undefined) yield { kind: 'gap' };
      for (const { kind, revision, value } of changes) {
        yield kind === 'set' ? { kind, revision, value: holderIn(value) } : { kind, revision };
      }
      this.#parts.shift()?.taken();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop();
    this.#close();
  }

  /** Waits for a part or the end of the watch. */
  async #arrival(): Promise<void> {
    if (this.#parts.length === 0 && !this.#isClosed) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    if (this.#error !== undefined) throw this.#error;
  }

  #close(): void {
    this.#isClosed = true;
    // Parts count against the client's output quota until they are taken.
    for (const { taken } of this.#parts.splice(0)) taken();
    this.#wake?.();
  }
}

/**
 * A forwarded write can wait in a socket while a link is cut or its receiver hangs. Meanwhile its
 * client may leave and write a newer value, long before the write's deadline. So the receiver
 * rejects a delayed write, and the sender's proxy session resends it if its client still waits.
 *
 * The delay is measured against the stream's fastest write, so the clocks need not agree. A resend
 * is always accepted and restarts that measurement, so a slow link or a clock's jump costs a retry.
 */
import { batchBytes, Code, transferMs, type WriteBatch } from '@cashe/codec';
import { GIVE_UP_MS_MIN } from '@cashe/frontend';
import type { ForwardedCall, ForwardedResponse } from '@cashe/host';

type Write = Extract<ForwardedCall, { kind: 'write' }>;

/** Batches that are never resent would otherwise pile up. */
const REJECTED_MAX = 65_536;

/** The sender's side of a stream. */
export class WriteStamps {
  readonly #rejected = new Set<string>();

  /** Stamps only the writes of proxy sessions, which have no address. */
  stamped(call: ForwardedCall, sentMs: number): ForwardedCall {
    if (call.kind !== 'write' || call.origin.address !== '') return call;
    const isResent = this.#rejected.size > 0 && this.#rejected.delete(nameOf(call.batch));
    const { kind, batch, origin, recencyHints } = call;
    return { kind, batch, origin, recencyHints, sentMs, isResent };
  }

  responded(call: ForwardedCall, response: ForwardedResponse | undefined): void {
    if (call.kind !== 'write' || response?.kind !== 'write' || response.code !== Code.RETRY) return;
    if (this.#rejected.size >= REJECTED_MAX) this.#rejected.clear();
    this.#rejected.add(nameOf(call.batch));
  }
}

/** The receiver's side of a stream. */
export class WriteDelays {
  /** The shortest transit time, which includes the difference between the two clocks. */
  #baseMs = 0;

  isDelayed({ batch, isResent, sentMs }: Write, nowMs: number): boolean {
    if (sentMs === undefined) return false;
    const transitMs = nowMs - sentMs;
    if (isResent || transitMs < this.#baseMs) this.#baseMs = transitMs;
    return transitMs - this.#baseMs >= GIVE_UP_MS_MIN + transferMs(batchBytes(batch));
  }
}

function nameOf({ group, session, sequence }: WriteBatch): string {
  return `${group} ${session} ${sequence}`;
}

/**
 * Wraps NodeCalls to check that the executing node responds to every request by its deadline, no
 * matter how far its state machine lags.
 */
import { type CancelSignal, NodeCalls } from '@cashe/host';

/**
 * How many periodic checks may find a request past its deadline before it counts as overdue.
 * service-check.ts runs one check every 50 ms while the node is running.
 */
const LATE_CHECKS_MAX = 10;

/** The transport waits this long past a deadline, by a clock that may be half as fast. */
const FORWARD_GRACE_MS = 1_000;

interface Wait {
  readonly what: string;
  /** The time that the call gets in addition once this node has lost the group's leadership. */
  forwarding?: { readonly group: number; readonly ms: number } | undefined;
  /** Set to the cancellation time if the caller cancels. */
  deadlineMs: number;
  lateChecks: number;
}

type Ports = ConstructorParameters<typeof NodeCalls>[0];
type Read = Parameters<NodeCalls['read']>;
type Admin = Parameters<NodeCalls['admin']>;
type Forwarded = Parameters<NodeCalls['forwarded']>;

export class CheckedCalls extends NodeCalls {
  readonly #clock: Ports['clock'];
  readonly #leads: (group: number) => boolean;
  readonly #waits: Set<Wait> = new Set();

  constructor(ports: Ports, leads: (group: number) => boolean) {
    super(ports);
    this.#clock = ports.clock;
    this.#leads = leads;
  }

  /**
   * Called periodically. Describes a request that has been past its deadline for too many checks,
   * if any.
   */
  overdue(): string | undefined {
    const nowMs = this.deadlineClockMs();
    for (const wait of this.#waits) {
      if (wait.forwarding !== undefined && !this.#leads(wait.forwarding.group)) {
        wait.deadlineMs += wait.forwarding.ms;
        wait.forwarding = undefined;
      }
      if (wait.deadlineMs > nowMs) continue;
      wait.lateChecks += 1;
      if (wait.lateChecks > LATE_CHECKS_MAX) return wait.what;
    }
    return undefined;
  }

  override read(...[batch, principal, done]: Read): void {
    const isHere = this.#leads(batch.group);
    super.read(batch, principal, isHere ? this.#wait('a read', batch.remainingMs, done) : done);
  }

  override admin(...[call, origin, remainingMs, done, signal]: Admin): void {
    const what = `${call.kind} of ${origin.principal}`;
    const group = call.kind === 'transferLeadership' ? call.group : 0;
    // A deposed leader forwards the call to its successor.
    const forwarding = { group, ms: remainingMs + 2 * FORWARD_GRACE_MS };
    const onResponse = this.#leads(group)
      ? this.#wait(what, remainingMs, done, signal, forwarding)
      : done;
    super.admin(call, origin, remainingMs, onResponse, signal);
  }

  override forwarded(...[call, from, respond]: Forwarded): void {
    const isRead = call.kind === 'read';
    // A relay waits for its transport, as the node that accepted the request does.
    if ((!isRead && call.kind !== 'admin') || call.origin.needsRelay) {
      super.forwarded(call, from, respond);
      return;
    }
    const remainingMs = isRead ? call.batch.remainingMs : call.remainingMs;
    const signal = isRead ? undefined : call.signal;
    const onResponse = this.#wait(`a forwarded ${call.kind} call`, remainingMs, respond, signal);
    super.forwarded(call, from, onResponse);
  }

  #wait<Reply>(
    what: string,
    remainingMs: number,
    done: (response: Reply) => void,
    signal?: CancelSignal,
    forwarding?: Wait['forwarding'],
  ): (response: Reply) => void {
    const wait = { what, forwarding, deadlineMs: this.#clock.nowMs() + remainingMs, lateChecks: 0 };
    this.#waits.add(wait);
    const left = (): void => {
      wait.deadlineMs = this.#clock.nowMs();
    };
    signal?.addEventListener('abort', left);
    return (response) => {
      this.#waits.delete(wait);
      signal?.removeEventListener('abort', left);
      done(response);
    };
  }
}

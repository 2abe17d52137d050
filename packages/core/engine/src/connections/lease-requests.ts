/** Sends the requests of client leases. They are never retried, and are outside the call order. */
import {
  Code,
  Consistency,
  encodeLeaseRequest,
  LEASE_WAIT_MS,
  type LeaseRequest,
  type LeaseWait,
  type NearSync,
  type ReadResponse,
} from '@cashe/codec';
import type { Ports } from '../ports.js';
import type { NodeLink } from './node-link.js';
import { pollOwner } from './transmission.js';

interface LeaseContext extends Pick<Ports, 'clock' | 'random' | 'scheduler'> {
  readonly options: { readonly clientName: string };
  route(group: number): NodeLink | undefined;
  nextTransmission(): number;
}

/** Called once, possibly synchronously. Gets undefined if the request has failed. */
type LeaseDone = (response: ReadResponse | undefined) => void;

export class LeaseRequests {
  /** The requests that await their response. `close` waits for them, so that a release arrives. */
  openCount = 0;
  readonly #context: LeaseContext;
  readonly #onEnd: () => void;
  #holder: string | undefined;
  #sequence = 0;

  constructor(context: LeaseContext, onEnd: () => void) {
    this.#context = context;
    this.#onEnd = onEnd;
  }

  /** Asks for a lease on the shard. Without `sync`, returns the lease. */
  renew(group: number, sync: NearSync | undefined, done: LeaseDone): void {
    const { options, random } = this.#context;
    this.#holder ??= `${options.clientName} ${Array.from(random.bytes8(), hex).join('')}`;
    this.#send(group, { holder: this.#holder, sequence: ++this.#sequence, sync }, done);
  }

  wait(group: number, wait: LeaseWait, done: LeaseDone): void {
    this.#send(group, { holder: '', sequence: 0, wait }, done);
  }

  #send(group: number, request: LeaseRequest, done: LeaseDone): void {
    const { clock, scheduler } = this.#context;
    const link = this.#context.route(group);
    if (link?.hello?.servesLeases !== true) {
      done(undefined);
      return;
    }
    let isOpen = true;
    const end: LeaseDone = (response) => {
      if (!isOpen) return;
      isOpen = false;
      scheduler.cancel(timer);
      this.openCount -= 1;
      done(response);
      this.#onEnd();
    };
    const timer = scheduler.schedule(LEASE_WAIT_MS, () => end(undefined));
    this.openCount += 1;
    const id = this.#context.nextTransmission();
    const owner = pollOwner((response) =>
      end(typeof response === 'object' && response.code === Code.OK ? response : undefined),
    );
    const batch = {
      kind: 'read',
      transmission: id,
      group,
      consistency: Consistency.LINEARIZABLE,
      remainingMs: LEASE_WAIT_MS,
      ops: encodeLeaseRequest(request),
      isLease: true,
    } as const;
    link.poll(batch, { id, owner, batch: undefined, bytes: 0, sentMs: clock.nowMs() });
  }
}

function hex(byte: number): string {
  return byte.toString(16).padStart(2, '0');
}

/**
 * A leader with a lease responds to a read at once. With many connections that each have one call,
 * it would alternate between reading one socket and writing it, and wake its clients each time.
 * So in each event loop iteration, the first connection's reads start at once, and the reads of
 * other connections start together when all sockets have been read.
 */
import type { Origin } from '@cashe/codec';
import type { Scheduler } from '@cashe/host';

export class ReadCoalescer {
  readonly #scheduler: Pick<Scheduler, 'defer'>;
  /** The address of this iteration's first connection. */
  #first: string | undefined;
  /** Limited by the quota on calls. */
  #waiting: (() => void)[] = [];

  constructor(scheduler: Pick<Scheduler, 'defer'>) {
    this.#scheduler = scheduler;
  }

  /** `read` must not throw. */
  start({ address }: Origin, read: () => void): void {
    if (this.#first === undefined) {
      this.#first = address;
      this.#scheduler.defer(this.#startWaiting);
    }
    if (address === this.#first) read();
    else this.#waiting.push(read);
  }

  readonly #startWaiting = (): void => {
    const waiting = this.#waiting;
    this.#first = undefined;
    this.#waiting = [];
    for (const read of waiting) read();
  };
}

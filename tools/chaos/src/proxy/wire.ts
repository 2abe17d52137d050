/**
 * The fault state shared by all traffic in one direction between two endpoints. Traffic can be held
 * (buffered until the wire is restored) or delayed.
 */
interface WireUser {
  /** Called when the wire is held, delayed or restored. */
  onWireChange(): void;
}

export class Wire {
  #isHeld = false;
  #delayMs = 0;
  readonly #users: Set<WireUser> = new Set();

  /** While true, no bytes are delivered and neither side sees an error. */
  get isHeld(): boolean {
    return this.#isHeld;
  }

  get delayMs(): number {
    return this.#delayMs;
  }

  add(user: WireUser): void {
    this.#users.add(user);
  }

  remove(user: WireUser): void {
    this.#users.delete(user);
  }

  hold(): void {
    this.#isHeld = true;
    this.#notify();
  }

  delay(ms: number): void {
    this.#delayMs = ms;
    this.#notify();
  }

  /** Stops holding and delaying traffic. Queued bytes are delivered immediately, in order. */
  restore(): void {
    this.#isHeld = false;
    this.#delayMs = 0;
    this.#notify();
  }

  #notify(): void {
    for (const user of [...this.#users]) user.onWireChange();
  }
}

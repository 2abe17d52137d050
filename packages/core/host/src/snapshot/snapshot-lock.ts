/** Shared by a node's replicas, so that only one takes a snapshot at a time. */
export class SnapshotLock {
  #isHeld = false;
  #appliedBytes = 0;

  get isHeld(): boolean {
    return this.#isHeld;
  }

  /** The bytes of all entries that the node has applied, with which a snapshot keeps pace. */
  get appliedBytes(): number {
    return this.#appliedBytes;
  }

  tryAcquire(): boolean {
    if (this.#isHeld) return false;
    this.#isHeld = true;
    return true;
  }

  release(): void {
    this.#isHeld = false;
  }

  countApplied(bytes: number): void {
    this.#appliedBytes += bytes;
  }
}

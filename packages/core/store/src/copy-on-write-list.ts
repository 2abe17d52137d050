/**
 * An LRU list of objects with copy-on-write snapshots: `beginSnapshot` fixes a snapshot point in
 * O(1), and the list can then be scanned as of that point while it keeps changing.
 *
 * Every node has a stamp, a sequence number assigned when it last moved, so the list is sorted by
 * stamp. `scanned < stamp <= boundary` therefore identifies the nodes that belong to the snapshot
 * and have not been scanned yet. Before changing, moving or removing such a node, the owner leaves
 * it in place as an immutable pre-image and continues with a clone. The scan runs from the cold end
 * to the boundary, returns both pre-images and live nodes, and unlinks pre-images as it passes
 * them. A clone inserted directly after its pre-image has the same stamp, and only the first of the
 * two is returned.
 *
 * An aborted snapshot leaves pre-images behind. `sweep` drops them incrementally, and a later scan
 * skips any that remain.
 */
export interface Linked<N> {
  prev: N | undefined;
  next: N | undefined;
  /**
   * Sequence number of the node's last move. It increases along the list, except that a node and
   * the copy kept for a snapshot may have the same one.
   */
  stamp: number;
  /**
   * 0 for a live node. For an old version that is kept for a snapshot, the number of that snapshot.
   */
  preImageOf: number;
}

export class CopyOnWriteList<N extends Linked<N>> {
  /** The most recently assigned stamp, the sequence number that a node gets when it is appended. */
  moves: number;
  private head: N | undefined = undefined;
  private tail: N | undefined = undefined;
  /** Where `coldest` starts searching. No live node comes before it. */
  private coldestCursor: N | undefined = undefined;
  private isScanning = false;
  private snapshotNumber = 0;
  private boundary = 0;
  private scanned = 0;
  /**
   * The next node for the snapshot to write or, after an aborted snapshot, for `sweep` to visit.
   */
  private scanCursor: N | undefined = undefined;
  private preImages = 0;

  constructor(moves: number) {
    this.moves = moves;
  }

  get preImageCount(): number {
    return this.preImages;
  }

  get hasSnapshotPoint(): boolean {
    return this.isScanning;
  }

  first(): N | undefined {
    return this.head;
  }

  /** Returns the least recently used live node. */
  coldest(): N | undefined {
    let node = this.coldestCursor;
    while (node !== undefined && node.preImageOf !== 0) node = node.next;
    this.coldestCursor = node;
    return node;
  }

  liveAfter(node: N): N | undefined {
    let { next } = node;
    while (next !== undefined && next.preImageOf !== 0) next = next.next;
    return next;
  }

  /** Links a node at the most recently used end, with a new sequence number (stamp). */
  append(node: N): void {
    node.stamp = ++this.moves;
    this.link(node);
  }

  /**
   * Appends a restored node with its original sequence number. Returns false if that is out of
   * order.
   */
  appendRestored(node: N): boolean {
    if (node.stamp > this.moves) return false;
    if (this.tail !== undefined && node.stamp <= this.tail.stamp) return false;
    this.link(node);
    return true;
  }

  unlink(node: N): void {
    const { prev, next } = node;
    if (node === this.coldestCursor) this.coldestCursor = next;
    if (node === this.scanCursor) this.scanCursor = next;
    if (prev === undefined) this.head = next;
    else prev.next = next;
    if (next === undefined) this.tail = prev;
    else next.prev = prev;
    node.prev = undefined;
    node.next = undefined;
  }

  /**
   * Whether the snapshot in progress has yet to write the node, which must then be cloned, not
   * changed.
   */
  needsPreImage(node: N): boolean {
    return this.isScanning && node.stamp <= this.boundary && node.stamp > this.scanned;
  }

  leavePreImage(node: N): void {
    node.preImageOf = this.snapshotNumber;
    this.preImages++;
  }

  /**
   * Inserts a clone directly after the old version kept for a snapshot, so it keeps its LRU
   * position.
   */
  insertAfter(preImage: N, clone: N): void {
    const { next } = preImage;
    clone.stamp = preImage.stamp;
    clone.prev = preImage;
    clone.next = next;
    preImage.next = clone;
    if (next === undefined) this.tail = clone;
    else next.prev = clone;
  }

  beginSnapshot(): void {
    this.isScanning = true;
    this.snapshotNumber++;
    this.boundary = this.moves;
    this.scanned = 0;
    this.scanCursor = this.head;
  }

  /** Returns the snapshot's next node, least recently used first, or undefined at the end. */
  nextInSnapshot(): N | undefined {
    let node = this.scanCursor;
    while (this.isScanning && node !== undefined && node.stamp <= this.boundary) {
      const { preImageOf, stamp, next } = node;
      this.scanCursor = next;
      if (preImageOf !== 0) this.dropPreImage(node);
      if (stamp > this.scanned && (preImageOf === 0 || preImageOf === this.snapshotNumber)) {
        this.scanned = stamp;
        return node;
      }
      node = next;
    }
    this.isScanning = false;
    this.scanCursor = undefined;
    return undefined;
  }

  endSnapshot(): void {
    this.isScanning = false;
  }

  /**
   * Unlinks the old versions that an aborted snapshot left behind, visiting at most `visitsMax`
   * nodes.
   */
  sweep(visitsMax: number): void {
    if (this.isScanning || this.scanCursor === undefined) return;
    let node: N | undefined = this.scanCursor;
    for (let visits = 0; visits < visitsMax && node !== undefined && this.preImages > 0; visits++) {
      const next: N | undefined = node.next;
      if (node.preImageOf !== 0) this.dropPreImage(node);
      node = next;
    }
    this.scanCursor = this.preImages > 0 ? node : undefined;
  }

  private dropPreImage(node: N): void {
    this.unlink(node);
    this.preImages--;
  }

  private link(node: N): void {
    const { tail } = this;
    node.prev = tail;
    node.next = undefined;
    if (tail === undefined) this.head = node;
    else tail.next = node;
    this.tail = node;
    if (this.coldestCursor === undefined) this.coldestCursor = node;
  }
}

/** A FIFO queue that counts the bytes of its items. */
export class ByteQueue<Item> {
  #items: (Item | undefined)[] = [];
  #sizes: number[] = [];
  #head = 0;
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  get isEmpty(): boolean {
    return this.#head === this.#items.length;
  }

  /** The item that `shift` would return. */
  get first(): Item | undefined {
    return this.#items[this.#head];
  }

  /** The item that was pushed last, unless it has left the queue. */
  get last(): Item | undefined {
    return this.#items.at(-1);
  }

  push(item: Item, bytes: number): void {
    this.#items.push(item);
    this.#sizes.push(bytes);
    this.#bytes += bytes;
  }

  /** The queue must not be empty. */
  shift(): Item {
    const item = this.#items[this.#head]!;
    this.#items[this.#head] = undefined;
    this.#bytes -= this.#sizes[this.#head++]!;
    if (this.#head * 2 >= this.#items.length) {
      this.#items = this.#items.slice(this.#head);
      this.#sizes = this.#sizes.slice(this.#head);
      this.#head = 0;
    }
    return item;
  }
}

/** A model database, which knows the oldest version of each row that a request may still read. */
export class RowHistory {
  readonly #committed: Map<string, number> = new Map();
  readonly #invalidated: Map<string, number> = new Map();

  versionOf(id: string): number {
    return this.#committed.get(id) ?? 0;
  }

  versionMinOf(id: string): number {
    return this.#invalidated.get(id) ?? 0;
  }

  async update(id: string, invalidate: () => Promise<unknown>): Promise<void> {
    const version = this.versionOf(id) + 1;
    this.#committed.set(id, version);
    await invalidate();
    this.#invalidated.set(id, Math.max(version, this.versionMinOf(id)));
  }
}

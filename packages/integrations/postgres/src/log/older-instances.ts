/**
 * While the database has the triggers of 0.10.0, instances of that release go on caching, and count
 * on every tracked commit to invalidate their results. So a commit here removes them all.
 */
import type { Cashe } from '@cashe/client';

export class OlderInstances {
  readonly #cashe: Pick<Cashe, 'invalidateTags'>;
  /** The tag of all their results, as long as they can have any. */
  #tag: string | undefined;

  constructor(cashe: Pick<Cashe, 'invalidateTags'>) {
    this.#cashe = cashe;
  }

  /** Takes the id of their triggers, or null if the database has none and had none recently. */
  note(id: string | null): void {
    if (id) this.#tag = `pg:${id}:all`;
  }

  /** Returns undefined if there is nothing to do. */
  invalidate(): Promise<void> | undefined {
    return this.#tag === undefined ? undefined : this.#cashe.invalidateTags([this.#tag]);
  }

  /** Call it after a successful read. They store nothing from now on. */
  dismiss(): void {
    this.invalidate()?.then(
      () => {
        this.#tag = undefined;
      },
      () => {}, // The next read tries again.
    );
  }
}

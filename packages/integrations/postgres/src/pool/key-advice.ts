/** Warns once about each missing key column that has cost many loads. */
import type { Stamp } from '@cashe/client';
import { textCache } from '../analysis/text-cache.js';
import type { Epoch } from '../log/epoch.js';

const RELOADS_MAX = 100;

/** A reload repeats a query, with the same values, after its table has changed. */
export class KeyAdvice {
  readonly #lastRuns = textCache<Stamp>(({ position }) => position.length);
  /** By hint, of which the schema allows one for each column. */
  readonly #reloads = new Map<string, number>();

  /** Notes a load's query that depends on the whole table of `tag`, for the reason in `hint`. */
  note(epoch: Epoch, text: string, values: unknown[], hint: string, tag: string): void {
    const count = this.#reloads.get(hint) ?? 0;
    if (count >= RELOADS_MAX) return;
    const scalars = values.flat().filter((value) => typeof value !== 'object');
    const key = [hint, text, ...scalars.map(String)].join('\0');
    const [last, { position }] = [this.#lastRuns.get(key), epoch];
    this.#lastRuns.set(key, { position, tags: [tag] });
    if (last === undefined || epoch.judge(last, position) !== false) return;
    this.#reloads.set(hint, count + 1);
    if (count + 1 < RELOADS_MAX) return;
    const message = `cached functions have repeated ${RELOADS_MAX} queries, because ${hint}`;
    process.emitWarning(message.replace(/\p{Cc}/gu, '\uFFFD'), { code: 'CASHE_POSTGRES_KEY' });
  }
}

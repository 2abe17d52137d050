/** Checks that a connection sees what every other instance would see, and under which schema. */
import type { TrackedLoad } from '@cashe/client';
import { Analyzer } from '../analysis/analyzer.js';
import type { Drain } from '../drain/drain.js';

export type Query = (
  text: string,
  values: unknown[],
) => Promise<{ rows: Record<string, unknown>[] }>;

/** What `cashe.session()` returns. On a replica, it returns null. */
interface Session {
  readonly id: string | null;
  readonly epoch: string;
  readonly hasTemporary: boolean;
  readonly settings: Readonly<Record<string, string>>;
}

/** The time between two changes of the schema. Its end invalidates all results. */
export interface Epoch {
  readonly id: string;
  readonly everything: string;
  readonly analyzer: Analyzer;
  /** The loads that began before the epoch's end, and so may use what its analyzer knows. */
  readonly loads: WeakSet<TrackedLoad>;
}

export async function readSession(query: Query): Promise<Session | null> {
  const { rows } = await query('SELECT cashe.session()::text AS session', []);
  return JSON.parse(String(rows[0]?.['session']));
}

export class Sessions {
  readonly #drain: Drain;
  readonly #initial: Session | null;
  #epoch: Epoch | undefined;

  constructor(drain: Drain, initial: Session | null) {
    this.#drain = drain;
    this.#initial = initial;
  }

  /** Rejects with the reason if what this connection reads must not be cached. */
  async check(query: Query, loads: readonly TrackedLoad[]): Promise<Epoch> {
    const initial = this.#initial;
    const session = initial && (await readSession(query).catch(unreadable));
    if (initial === null || session === null) throw new Error('it reads from a replica');
    if (session.hasTemporary) throw new Error('its connection has temporary tables');
    for (const [name, value] of Object.entries(initial.settings)) {
      if (session.settings[name] !== value) throw new Error(`its connection has a changed ${name}`);
    }
    const { id, tags } = this.#drain.installation;
    if (session.id !== id) {
      this.#drain.recheckSchema();
      throw new Error('the outbox has not been drained since the database was set up or recovered');
    }
    if (this.#epoch?.id !== session.epoch) {
      this.#epoch = {
        id: session.epoch,
        everything: tags.everything,
        analyzer: new Analyzer(tags),
        loads: new WeakSet(),
      };
    }
    for (const load of loads) this.#epoch.loads.add(load);
    return this.#epoch;
  }
}

function unreadable({ code, message }: Error & { code?: string }): never {
  if (code === '42501') throw new Error('its connection has a changed role');
  throw new Error(`its connection could not be checked: ${message}`);
}

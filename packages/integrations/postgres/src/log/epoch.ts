/** The time between two changes of the schema or the server. No result outlives it. */
import type { Stamp } from '@cashe/client';
import { Analyzer } from '../analysis/analyzer.js';
import { ReadOnlyRoutines, Routines } from '../analysis/routines.js';
import { Tags } from '../tags.js';
import { Changes, type Gap, type Use } from './changes.js';
import type { Description } from './description.js';
import { parseSnapshot, type Snapshot } from './snapshot.js';

const ID_CHARACTERS = 8;

interface Judged {
  /** Moves on with each check that the result passes, so that it outlives what is forgotten. */
  snapshot: Snapshot;
  readonly uses: readonly Use[];
}

export class Epoch {
  readonly id: string;
  readonly server: string;
  readonly routines: Routines;
  readonly readOnlyRoutines: ReadOnlyRoutines;
  readonly tags: Tags;
  readonly analyzer: Analyzer;
  readonly changes: Changes;
  readonly #prefix: string;
  readonly #judged = new WeakMap<Stamp, Judged | undefined>();
  #position = { text: '', snapshot: undefined as Snapshot | undefined };

  constructor(
    id: string,
    { log, server, routines, volatileNames }: Description,
    snapshot: Snapshot,
    sessionId: string,
    tagsMax: number | undefined,
  ) {
    this.id = id;
    this.server = server;
    this.routines = new Routines(routines);
    this.readOnlyRoutines = new ReadOnlyRoutines(routines, volatileNames);
    this.tags = new Tags(id.slice(0, ID_CHARACTERS), log.secret);
    this.analyzer = new Analyzer(this.tags);
    this.changes = new Changes(snapshot, this.tags, log.tables, tagsMax);
    // To a pool with another role or other settings, a result is that of another database.
    this.#prefix = `${id}/${sessionId}/`;
  }

  get position(): string {
    const { snapshot } = this.changes;
    if (this.#position.snapshot !== snapshot) {
      this.#position = { text: this.#prefix + snapshot.text, snapshot };
    }
    return this.#position.text;
  }

  /** See `ChangeLog.isCurrent`. Returns the gaps if only their rows can decide. */
  judge(stamp: Stamp, asOf: string): boolean | undefined | { gaps(): Gap[] } {
    if (!stamp.position.startsWith(this.#prefix)) return undefined;
    const { changes } = this;
    const judged = this.#judged.get(stamp) ?? this.#parse(stamp);
    if (judged === undefined) return false;
    const { snapshot, uses } = judged;
    const needed = asOf === this.position ? undefined : this.#snapshotIn(asOf);
    if (snapshot.rank >= (needed ?? changes.snapshot).rank) return true;
    if (changes.hasChanged(snapshot, uses)) return false;
    if (changes.gapsFor(snapshot, uses).length > 0) {
      return { gaps: () => changes.gapsFor(snapshot, uses) };
    }
    judged.snapshot = changes.snapshot;
    return true;
  }

  #parse(stamp: Stamp): Judged | undefined {
    const snapshot = this.#snapshotIn(stamp.position);
    const uses = snapshot && this.changes.usesOf(stamp.tags);
    const judged = uses && { snapshot, uses };
    this.#judged.set(stamp, judged);
    return judged;
  }

  #snapshotIn(position: string): Snapshot | undefined {
    if (!position.startsWith(this.#prefix)) return undefined;
    return parseSnapshot(position.slice(this.#prefix.length));
  }
}

/**
 * What a process remembers of one epoch's log: the last commits that changed each tag. What it has
 * forgotten or not yet read counts as changed. See docs/internals/postgres.md#what-a-process-knows.
 *
 * To check a result that is older than the rows read so far, a call waits for one page of older
 * rows. Further pages follow in the background.
 */
import { DIGEST_CHARACTERS } from '../schema/digest.js';
import { rowsKey, type Tags } from '../tags.js';
import { type Commits, type Snapshot, sees, union } from './snapshot.js';

/** Takes about 20 MB, and is about as much as the log itself keeps. */
const TAGS_MAX = 100_000;
/** If a process falls behind more often, it gives up on reading its oldest gap. */
const LAGS_MAX = 8;
const BEFORE_ALL = '1:1:';

/** Without digests, any row of the table may have changed. */
export type Row = readonly [xid: number, relid: number, digests: readonly string[] | null];

/** The newest rows that a snapshot lacks. */
export interface Page {
  readonly snapshot: Snapshot;
  readonly rows: readonly Row[];
  /** If older rows may remain, their transaction ids are below this one. */
  readonly next: number | undefined;
}

/** Rows that have not been read: those that `since` lacks, with ids below `before`. */
export interface Gap {
  readonly since: string;
  readonly tables: Set<Table>;
  before: number | undefined;
  /** Undefined until the first page is read. */
  unread: Commits | undefined;
}

interface Table {
  readonly relid: number;
  isFollowed: boolean;
  /** The last change of any kind, and the last one that names no rows. */
  any: Commits | undefined;
  bulk: Commits | undefined;
  forgotten: Commits | undefined;
}

/** What a result has read: the rows with these `RELID:COLUMN:DIGEST`, or else all rows. */
export interface Use {
  readonly table: Table;
  hashes: string[] | undefined;
}

interface RowChange {
  readonly table: Table;
  readonly commits: Commits;
}

export class Changes {
  /** That of the last read. */
  snapshot: Snapshot;
  /** The tables whose rows are read, because a result was seen to depend on them. */
  readonly followed: number[] = [];
  readonly #tags: Tags;
  readonly #tagsMax: number;
  readonly #byRelid = new Map<number, Table>();
  readonly #byFamily = new Map<string, Table[]>();
  /** By hash. When the recent half is full, the older one is forgotten. */
  #recent = new Map<string, RowChange>();
  #older = new Map<string, RowChange>();
  #gaps: Gap[] = [];
  /** The past of newly followed tables, until its first page is requested. */
  #history: Gap | undefined;

  constructor(
    snapshot: Snapshot,
    tags: Tags,
    tables: readonly (readonly [relid: number, name: string])[],
    tagsMax: number = TAGS_MAX,
  ) {
    this.snapshot = snapshot;
    this.#tags = tags;
    this.#tagsMax = tagsMax;
    for (const [relid, name] of tables) {
      const unchanged = { any: undefined, bulk: undefined, forgotten: undefined };
      const table = { relid, isFollowed: false, ...unchanged };
      const family = tags.familyOf(name);
      this.#byRelid.set(relid, table);
      // Names with dots can be ambiguous.
      this.#byFamily.set(family, [...(this.#byFamily.get(family) ?? []), table]);
    }
  }

  /** Follows the tables of these tags. Returns undefined if one of them names no tracked table. */
  usesOf(tags: readonly string[]): Use[] | undefined {
    const uses = new Map<Table, Use>();
    for (const tag of tags) {
      if (tag === this.#tags.everything) continue;
      const { family, rows } = this.#tags.parse(tag);
      const tables = this.#byFamily.get(family);
      if (tables === undefined) return undefined;
      for (const table of tables) {
        const use = uses.get(table) ?? { table, hashes: [] };
        uses.set(table, use);
        if (rows === 'any') use.hashes = undefined;
        else if (rows === 'some') use.hashes?.push(table.relid + tag.slice(family.length - 1));
      }
    }
    for (const table of uses.keys()) if (!table.isFollowed) this.#follow(table);
    return [...uses.values()];
  }

  #follow(table: Table): void {
    table.isFollowed = true;
    this.followed.push(table.relid);
    if (this.#history === undefined) {
      this.#history = {
        since: BEFORE_ALL,
        tables: new Set(),
        before: undefined,
        unread: undefined,
      };
      this.#gaps.push(this.#history);
    }
    this.#history.tables.add(table);
  }

  /** Whether a change that the snapshot lacks is known, or may have been forgotten. */
  hasChanged(snapshot: Snapshot, uses: readonly Use[]): boolean {
    return uses.some(({ table, hashes }) => {
      if (sees(snapshot, table.any)) return false;
      if (hashes === undefined || !sees(snapshot, table.bulk)) return true;
      if (!sees(snapshot, table.forgotten)) return true;
      return hashes.some((hash) => !sees(snapshot, this.#commitsOf(hash)));
    });
  }

  /** The gaps that may hold a change which the snapshot lacks. */
  gapsFor(snapshot: Snapshot, uses: readonly Use[]): Gap[] {
    return this.#gaps.filter(
      ({ tables, unread }) =>
        !(unread && sees(snapshot, unread)) && uses.some(({ table }) => tables.has(table)),
    );
  }

  /** Takes the rows of these tables since the last read. */
  advance(page: Page, relids: readonly number[]): void {
    const since = this.snapshot.text;
    this.snapshot = page.snapshot;
    // A snapshot that sees one of these commits also sees those of all earlier reads.
    this.#record(page, (known, more) => (known?.rank === more.rank ? union(known, more) : more));
    if (page.next === undefined) return;
    const tables = new Set(relids.map((relid) => this.#byRelid.get(relid)!));
    const unread = { min: 0, max: page.next - 1, rank: page.snapshot.rank };
    this.#gaps.push({ since, tables, before: page.next, unread });
    const lags = this.#gaps.filter((gap) => gap.since !== BEFORE_ALL);
    if (lags.length > LAGS_MAX) this.#abandon(lags[0]!);
  }

  /** Reads the gap's next page. It must not overlap another read. */
  async fill(gap: Gap, read: (relids: number[]) => Promise<Page>): Promise<void> {
    if (!this.#gaps.includes(gap)) return;
    if (gap === this.#history) this.#history = undefined;
    const page = await read(Array.from(gap.tables, ({ relid }) => relid));
    this.#record(page, union);
    gap.before = page.next;
    gap.unread = {
      min: 0,
      max: (page.next ?? 0) - 1,
      rank: gap.unread?.rank ?? page.snapshot.rank,
    };
    if (page.next === undefined) this.#gaps = this.#gaps.filter((one) => one !== gap);
  }

  #abandon(gap: Gap): void {
    this.#gaps = this.#gaps.filter((one) => one !== gap);
    for (const table of gap.tables) {
      table.any = union(table.any, gap.unread!);
      table.bulk = union(table.bulk, gap.unread!);
    }
  }

  #record(page: Page, merge: (known: Commits | undefined, more: Commits) => Commits): void {
    for (const [xid, relid, digests] of page.rows) {
      const table = this.#byRelid.get(relid);
      if (!table?.isFollowed) continue;
      const commits = { min: xid, max: xid, rank: page.snapshot.rank };
      table.any = merge(table.any, commits);
      if (!digests?.length) table.bulk = merge(table.bulk, commits);
      for (const digest of digests ?? []) {
        const column = digest.slice(DIGEST_CHARACTERS);
        const hash = `${relid}:${rowsKey(column, digest.slice(0, DIGEST_CHARACTERS))}`;
        this.#recent.set(hash, { table, commits: merge(this.#commitsOf(hash), commits) });
      }
    }
    if (this.#recent.size < this.#tagsMax / 2) return;
    for (const { table, commits } of this.#older.values()) {
      table.forgotten = union(table.forgotten, commits);
    }
    this.#older = this.#recent;
    this.#recent = new Map();
  }

  #commitsOf(hash: string): Commits | undefined {
    return (this.#recent.get(hash) ?? this.#older.get(hash))?.commits;
  }
}

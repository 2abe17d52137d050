/** PostgreSQL's transactions and the functions of the schema `cashe`, with tiny limits. */
import type { SeededRandom } from '@cashe/simulator';
import { parseSnapshot } from '../../src/log/snapshot.js';
import { digestOf } from '../../src/schema/digest.js';

export const TABLES = ['a', 'b'];
const SECRET = 'secret';
const PAGE_ROWS = 3;
const CHECKPOINTS_KEPT = 3;

const isVisible = (xid: number, { xmax, running }) => xid < xmax && !running.includes(xid);

export class ModelDatabase {
  /** The committed version of each row, by `table:id`. */
  readonly versions = new Map<string, number>();
  statements = 0;
  isDown = false;
  readonly #random: SeededRandom;
  readonly #running = new Set<number>();
  readonly #marks = new Map<number, number>();
  #log = [];
  #checkpoints = [];
  #epoch = 1;
  #nextXid = 100;
  #xmax = 100;

  constructor(random: SeededRandom) {
    this.#random = random;
  }

  async delay(turnsMax = this.#random.pick([1, 3, 20])): Promise<void> {
    for (let turns = this.#random.below(turnsMax + 1); turns > 0; turns--)
      await new Promise(setImmediate);
  }

  /** Takes a transaction id, and returns the function that commits changes to these rows. */
  begin(): (keys: string[], isBulk?: boolean) => void {
    const xid = this.#nextXid++;
    this.#running.add(xid);
    return (keys, isBulk) => {
      for (const key of keys) {
        const [table, id] = key.split(':');
        this.versions.set(key, (this.versions.get(key) ?? 0) + 1);
        this.#log.push([xid, TABLES.indexOf(table), isBulk ? null : [`${digestOf(id, SECRET)}id`]]);
      }
      this.#running.delete(xid);
      this.#xmax = Math.max(this.#xmax, xid + 1);
    };
  }

  prune(): void {
    this.#checkpoints.push({ snapshot: this.#snapshot(), xid: this.#nextXid });
    this.begin()([]);
    if (this.#checkpoints.length <= CHECKPOINTS_KEPT) return;
    const { snapshot, xid: mark } = this.#checkpoints.shift();
    for (const [xid, relid] of this.#log)
      if (isVisible(xid, snapshot)) this.#marks.set(relid, mark);
    this.#log = this.#log.filter(([xid]) => !isVisible(xid, snapshot));
  }

  loseLog(): void {
    this.#epoch++;
    this.#log = [];
    this.#checkpoints = [];
    this.#marks.clear();
  }

  /** Stands in for a LogConnection. */
  readonly connection = {
    read: (request) => this.#statement(() => this.#read(request)),
    describe: () =>
      this.#statement(() => {
        const tables = TABLES.map((name, relid) => [relid, name]);
        return { log: { epoch: `epoch${this.#epoch}`, secret: SECRET, tables }, server: 'model' };
      }),
    serverOfNewConnection: async () => 'model',
    reconnect() {},
    reconnectIfHung() {},
    close: async () => {},
  };

  async #statement<T>(run: () => T): Promise<T> {
    this.statements++;
    await this.delay();
    if (this.isDown) throw new Error('the database is down');
    const result = run();
    await this.delay();
    return result;
  }

  #snapshot() {
    const running = [...this.#running].filter((xid) => xid < this.#xmax);
    return parseSnapshot(`1:${this.#xmax}:${running}`);
  }

  #read({ since, before = Number.POSITIVE_INFINITY, relids }) {
    const known = parseSnapshot(since);
    const isWanted = ([xid, relid]) => !isVisible(xid, known) && relids.includes(relid);
    const all = this.#log.filter((row) => isWanted(row) && row[0] < before);
    const next = all.sort((x, y) => y[0] - x[0])[PAGE_ROWS - 1]?.[0];
    const marks = Array.from(this.#marks, ([relid, xid]) => [xid, relid, null]).filter(isWanted);
    const rows = [...all.filter(([xid]) => xid >= (next ?? 0)), ...marks];
    return { epoch: `epoch${this.#epoch}`, snapshot: this.#snapshot(), prune: false, rows, next };
  }
}

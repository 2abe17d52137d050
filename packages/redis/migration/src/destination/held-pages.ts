/** A queue of one key's unwritten pages, which knows the memory that they need in a cluster. */
import { deserialize, serialize } from 'node:v8';
import { type CommandArgs, listOf } from '@cashe/codec';
import { commandsOf, type Page, Skip } from '../page.js';
import type { DryRun } from './dry-run.js';
import { openDryRun } from './open-dry-run.js';
import { rejectionOf } from './page-writer.js';
import { Spool } from './spool.js';

export class HeldPages {
  bytes = 0;
  readonly #meter: DryRun;
  /** Serialized, because a large key would exhaust the JavaScript heap. */
  readonly #pages: { readonly read: () => Buffer; readonly bytes: number }[] = [];
  readonly #spool = new Spool();
  readonly #setup: CommandArgs[];

  /** `setup` follows the first page, which is measured under the empty name. */
  static async create(valueBytesMax: number, setup: CommandArgs[]): Promise<HeldPages> {
    return new HeldPages(await openDryRun(valueBytesMax), setup);
  }

  private constructor(meter: DryRun, setup: CommandArgs[]) {
    this.#setup = setup;
    this.#meter = meter;
  }

  get count(): number {
    return this.#pages.length;
  }

  get bytesAfterFirst(): number {
    return this.bytes - (this.#pages[0]?.bytes ?? 0);
  }

  /** Throws a Skip if an element exceeds the cluster's limit. */
  async push(page: Page): Promise<void> {
    if (page.items.length === 0) return;
    const before = this.#meter.unfinishedBytes;
    const commands = [...commandsOf(page, '', 0), ...this.#setup.splice(0)];
    const unit = { commands, isTransaction: true, watches: [] };
    const reply = await this.#meter.write(unit, 0, '');
    const errors = listOf(reply).flatMap((one) => rejectionOf(one) ?? []);
    const rejection =
      rejectionOf(reply) ?? errors.find((text) => /maximum allowed size/.test(text));
    if (rejection !== undefined) throw new Skip(rejection);
    const content = serialize(page);
    // The page of a consumer group fails here if its stream was written before the queue began.
    const isMeasured = errors.length === 0;
    const bytes = isMeasured ? this.#meter.unfinishedBytes - before : 2 * content.length;
    this.#pages.push({ read: this.#spool.keep(content), bytes });
    this.bytes += bytes;
  }

  shift(): Page {
    const { read, bytes } = this.#pages.shift()!;
    this.bytes -= bytes;
    return deserialize(read());
  }

  all(): Page[] {
    return this.#pages.map(({ read }) => deserialize(read()));
  }

  close(): void {
    this.#spool.close();
  }
}

/** The evaluator and the store in this process, with the connection state that sequences need. */
import {
  type Bytes,
  type CommandArgs,
  type CommandUnit,
  encodeReply,
  errorReply,
  type Protocol,
  unitOf,
} from '@cashe/codec';
import { resolveCommand } from '@cashe/commands';
import { nodeBudget } from '../../../../packages/redis/lua/test/support/script-server.js';
import type { Coverage } from './coverage.js';
import { StoreServer } from './store-server.js';
import type { Subject } from './subject.js';

const OK = '+OK\r\n';

export class StoreSubject implements Subject {
  readonly #server: StoreServer;
  readonly #coverage: Coverage | undefined;
  #queued: CommandArgs[] | undefined;
  #isAborted = false;

  /** `environment` overrides parts of the evaluator's environment, such as `scripts`. */
  constructor(environment: object = {}, coverage?: Coverage) {
    this.#server = new StoreServer(environment);
    if ('scripts' in environment) this.#server.budget = nodeBudget;
    this.#coverage = coverage;
  }

  async send(commands: readonly CommandArgs[]): Promise<Bytes[]> {
    this.#server.advanceTo(Date.now());
    return commands.map((args) => this.#reply(args));
  }

  async takeEvents(): Promise<Bytes[]> {
    return this.#server.publications
      .splice(0)
      .filter(({ kind }) => kind === 'event')
      .map(({ database, event, key }) => `__keyevent@${database}__:${event} ${key}`);
  }

  async close(): Promise<void> {}

  #reply(args: CommandArgs): Bytes {
    const name = args[0]!.toLowerCase();
    if (name === 'exec') return this.#exec();
    if (this.#queued !== undefined) return this.#enqueue(args);
    if (name === 'multi') this.#queued = [];
    else if (name === 'hello') this.#server.protocol = Number(args[1]) as Protocol;
    else {
      const reply = this.#run(unitOf(args));
      this.#trackDatabase(args, reply);
      return reply;
    }
    return OK;
  }

  #run(unit: CommandUnit): Bytes {
    const run = () => this.#server.run(unit);
    // The store does not see what a collection is like between the commands of a transaction.
    if (this.#coverage === undefined || unit.commands.length !== 1) return run();
    return this.#coverage.observe(this.#server, unit.commands[0]!, run);
  }

  #enqueue(args: CommandArgs): Bytes {
    const command = resolveCommand(args);
    this.#queued!.push(args);
    if (typeof command !== 'string') return '+QUEUED\r\n';
    this.#isAborted = true;
    return encodeReply(errorReply(command), 2);
  }

  #exec(): Bytes {
    const [commands, isAborted] = [this.#queued!, this.#isAborted];
    this.#queued = undefined;
    this.#isAborted = false;
    if (isAborted) return '-EXECABORT Transaction discarded because of previous errors.\r\n';
    const reply = this.#run({ commands, isTransaction: true, watches: [] });
    for (const args of commands) this.#trackDatabase(args);
    return reply;
  }

  #trackDatabase(args: CommandArgs, reply?: Bytes): void {
    if (args[0]!.toLowerCase() !== 'select') return;
    if ((reply ?? this.#run(unitOf(args))) !== OK) return;
    this.#server.database = Number(args[1]);
  }
}

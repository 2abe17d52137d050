/** The evaluator in this process, with the little connection state that the sequences need. */
import { type Bytes, type CommandArgs, encodeReply, errorReply, unitOf } from '@cashe/codec';
import { resolveCommand } from '@cashe/commands';
import { ModelServer } from '../../../../packages/commands/test/support/model-server.js';
import type { Subject } from './subject.js';

const OK = '+OK\r\n';

export class ModelSubject implements Subject {
  readonly #server = new ModelServer();
  #queued: CommandArgs[] | undefined;
  #isAborted = false;

  /** `environment` overrides parts of the evaluator's environment, such as `scripts`. */
  constructor(environment: object = {}) {
    this.#server.environment = environment;
  }

  async send(commands: readonly CommandArgs[]): Promise<Bytes[]> {
    this.#server.nowMs = Date.now();
    this.#server.wallOffsetMs = 0;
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
    else if (name === 'hello') this.#server.protocol = Number(args[1]);
    else {
      const [reply] = this.#server.send([unitOf(args)]).replies;
      this.#trackDatabase(args, reply);
      return reply;
    }
    return OK;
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
    const [reply] = this.#server.send([{ commands, isTransaction: true, watches: [] }]).replies;
    for (const args of commands) this.#trackDatabase(args);
    return reply;
  }

  #trackDatabase(args: CommandArgs, reply?: Bytes): void {
    if (args[0]!.toLowerCase() !== 'select') return;
    if ((reply ?? this.#server.send([unitOf(args)]).replies[0]) !== OK) return;
    this.#server.database = Number(args[1]);
  }
}

/**
 * Runs the lines of the command line. Requests share no connection, so the selected database, an
 * open transaction and the watched keys are kept here.
 */
import { type Api, messageOf } from '../api/client.js';
import { DATABASE_COUNT, Database, itemsOf, type Reply } from '../api/execute.js';
import { type Bytes, visible } from '../ui/bytes.js';
import { type CommandInfo, commandOf, usageOf } from './completion.js';
import { replyText } from './reply-text.js';
import { wordsOf } from './words.js';

interface Exchange {
  readonly id: number;
  readonly prompt: string;
  readonly line: string;
  /** Undefined while the command runs. */
  output?: string;
  isError?: boolean;
}

const ownCommands: readonly CommandInfo[] = [
  { name: 'multi', syntax: '', summary: 'Queues the following commands for a transaction.' },
  { name: 'exec', syntax: '', summary: 'Runs the queued commands atomically.' },
  { name: 'discard', syntax: '', summary: 'Forgets the queued commands.' },
  { name: 'info', syntax: '[section ...]', summary: 'Describes the node that serves this page.' },
  { name: 'help', syntax: '[command]', summary: 'Describes a command, or lists all commands.' },
  { name: 'clear', syntax: '', summary: 'Clears the output.' },
];
/** Commands about a node or a connection. */
const PORT_COMMAND = /^(acl|auth|client|cluster|command|config|hello|latency|role|slowlog)$/;
const EXCHANGES_MAX = 100;
/** The longest deadline that a node allows by default. A blocking command then replies nil. */
const TIMEOUT_MS = 60_000;

export class Shell {
  db = 0;
  exchanges: Exchange[] = [];
  table: readonly CommandInfo[] = ownCommands;
  readonly #api: Api;
  #queued: Bytes[][] | undefined;
  /** A line was rejected since MULTI, so EXEC must not run the others without it. */
  #isAborted = false;
  #watches: Reply[] = [];
  #running: AbortController | undefined;
  #count = 0;

  constructor(api: Api) {
    this.#api = api;
  }

  get prompt(): string {
    return `db ${this.db}${this.isQueueing ? ' (TX)' : ''}>`;
  }

  get isQueueing(): boolean {
    return this.#queued !== undefined;
  }

  get isBusy(): boolean {
    return this.#running !== undefined;
  }

  async loadTable(signal: AbortSignal): Promise<void> {
    const table = await this.#api.json<CommandInfo[]>('./api/commands', { signal });
    this.table = [...table, ...ownCommands];
  }

  /** Adds an exchange at once, and resolves when that has its output. */
  async run(line: string): Promise<void> {
    const exchange: Exchange = { id: ++this.#count, prompt: this.prompt, line };
    this.exchanges = [...this.exchanges.slice(1 - EXCHANGES_MAX), exchange];
    this.#running = new AbortController();
    const { signal } = this.#running;
    try {
      exchange.output = await this.#outputOf(line, signal);
    } catch (error) {
      const cancelled = 'Cancelled. A command that writes may still have been applied.';
      exchange.output = signal.aborted ? cancelled : `(error) ${visible(messageOf(error))}`;
      exchange.isError = true;
      this.#isAborted = true;
    }
    this.#running = undefined;
  }

  cancel(): void {
    this.#running?.abort();
  }

  async #outputOf(line: string, signal: AbortSignal): Promise<string> {
    const words = wordsOf(line);
    if (words === undefined) throw new Error('A quote is not closed, or no space follows it.');
    const name = words[0]?.toLowerCase() ?? '';
    const db = new Database(this.#api, this.db);
    const options = { signal, timeoutMs: TIMEOUT_MS, tagsDoubles: true };
    if (name === 'help') return this.#help(words[1]);
    if (name === 'clear') {
      this.exchanges = [];
      return '';
    }
    if (/^([ps]?subscribe|pubsub)$/.test(name)) throw new Error('Use the Pub/sub page.');
    if (name === 'monitor') throw new Error('The Live page shows the changes of keys.');
    if (PORT_COMMAND.test(name)) {
      throw new Error(`${name.toUpperCase()} needs the Redis port. HELP lists what runs here.`);
    }
    const queued = this.#queued;
    if (name === 'exec' || name === 'discard') {
      if (queued === undefined) throw new Error(`ERR ${name.toUpperCase()} without MULTI`);
      const watches = this.#watches.splice(0);
      this.#queued = undefined;
      if (name === 'discard') return 'OK';
      if (this.#isAborted) {
        throw new Error('EXECABORT Transaction discarded because of previous errors.');
      }
      return replyText(
        queued.length + watches.length > 0 ? await db.transaction(queued, watches, options) : [],
        false,
      );
    }
    if (queued !== undefined) {
      if (/^(multi|watch|select|info)$/.test(name)) {
        throw new Error(`ERR ${name.toUpperCase()} inside MULTI is not allowed`);
      }
      queued.push(words);
      return 'QUEUED';
    }
    if (name === 'info') return this.#info(words.slice(1), signal);
    if (name === 'multi') [this.#queued, this.#isAborted] = [[], false];
    else if (name === 'select') this.db = databaseOf(words);
    else if (name === 'unwatch') this.#watches = [];
    else if (name === 'watch') this.#watches.push(...itemsOf(await db.run(words, options)));
    else {
      const isStatus = commandOf(this.table, name)?.reply?.startsWith('status') === true;
      const reply = await db.run(words, options);
      // SET with GET returns a string instead of its status.
      return replyText(reply, isStatus && (name !== 'set' || reply === 'OK'));
    }
    return 'OK';
  }

  async #info(sections: readonly Bytes[], signal: AbortSignal): Promise<string> {
    const call = { query: { sections: sections.join(' ') }, signal };
    const { text } = await this.#api.json<{ text: string }>('./api/info', call);
    return visible(text.replaceAll('\r', '').trimEnd(), '\n') || '(no such section)';
  }

  #help(name: string | undefined): string {
    if (name === undefined) {
      const names = this.table.map((command) => command.name.toUpperCase()).sort();
      return `${names.join(' ')}\n\nHELP and a name describes that command.`;
    }
    const command = commandOf(this.table, name);
    if (command === undefined) throw new Error('There is no such command. HELP lists all.');
    return `${usageOf(command)}\n${command.summary}`;
  }
}

function databaseOf([, index = '', ...rest]: readonly Bytes[]): number {
  if (/^\d+$/.test(index) && Number(index) < DATABASE_COUNT && rest.length === 0)
    return Number(index);
  throw new Error(`ERR SELECT takes a database from 0 to ${DATABASE_COUNT - 1}`);
}

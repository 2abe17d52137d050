/** The connections that have sent MONITOR, and the lines that they get. */
import type { Bytes, CommandArgs } from '@cashe/codec';
import { realClock } from '../../system/real-time.js';
import type { Client } from './client.js';

/** A line shows this much of a command, so that a huge one cannot stall the node. */
const SHOWN_BYTES_MAX = 64 * 1024;
const ESCAPES: Readonly<Record<string, string>> = {
  '\\': '\\\\',
  '"': '\\"',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\x07': '\\a',
  '\b': '\\b',
};

export class Monitors {
  readonly clients: Set<Client> = new Set();

  add(client: Client): void {
    if (this.clients.has(client)) return;
    this.clients.add(client);
    client.onClose(() => this.clients.delete(client));
  }

  /** `name` is the command's name in lower case. */
  show({ database, origin }: Client, name: string, args: CommandArgs): void {
    const seconds = (realClock.wallMs() / 1000).toFixed(6);
    const line = `+${seconds} [${database} ${origin.address}] ${shown(redacted(name, args))}\r\n`;
    for (const client of this.clients) client.push(line);
  }
}

function redacted(name: string, args: CommandArgs): CommandArgs {
  const keptCount = name === 'auth' ? 1 : name === 'hello' ? 2 : args.length;
  return args.map((arg, at) => (at < keptCount ? arg : '(redacted)'));
}

function shown(args: CommandArgs): Bytes {
  const words: Bytes[] = [];
  let bytesLeft = SHOWN_BYTES_MAX;
  for (const arg of args) {
    if (bytesLeft <= 0) break;
    const more = arg.length > bytesLeft ? `... (${arg.length - bytesLeft} more bytes)` : '';
    words.push(`"${arg.slice(0, bytesLeft).replace(/[^ !#-[\]-~]/g, escaped)}${more}"`);
    bytesLeft -= arg.length + 3;
  }
  if (words.length < args.length)
    words.push(`"... (${args.length - words.length} more arguments)"`);
  return words.join(' ');
}

function escaped(character: string): Bytes {
  return ESCAPES[character] ?? `\\x${character.charCodeAt(0).toString(16).padStart(2, '0')}`;
}

/** The connections that have sent MONITOR. */
import type { Bytes, CommandArgs } from '@cashe/codec';
import { monitorLine } from '../shared/command-log/command-text.js';
import type { Client } from './client.js';

export class Monitors {
  readonly clients: Set<Client> = new Set();
  /** The connections whose MONITOR has not replied yet. */
  startingCount = 0;

  add(client: Client): void {
    if (this.clients.has(client)) return;
    this.clients.add(client);
    client.onClose(() => this.clients.delete(client));
  }

  /** `name` is the command's name in lower case. */
  show({ database, origin }: Client, name: string, args: CommandArgs): void {
    this.showLine(monitorLine(database, origin.address, redacted(name, args)));
  }

  showLine(line: Bytes): void {
    for (const client of this.clients) client.push(`+${line}\r\n`);
  }
}

function redacted(name: string, args: CommandArgs): CommandArgs {
  const keptCount = name === 'auth' ? 1 : name === 'hello' ? 2 : args.length;
  return args.map((arg, at) => (at < keptCount ? arg : '(redacted)'));
}

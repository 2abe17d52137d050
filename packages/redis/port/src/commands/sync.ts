/**
 * REPLCONF and SYNC, as far as `redis-cli` uses them. The file is written to the disk first,
 * because a collection's size precedes its elements and is known only after them.
 */

import { randomBytes } from 'node:crypto';
import { binaryOfText, OK_REPLY } from '@cashe/codec';
import { errorText } from '@cashe/codec/failures';
import { CommandError } from '@cashe/commands';
import type { Backups, ScratchFile } from '@cashe/frontend';
import type { Later } from '../client.js';
import type { Connection } from '../connection.js';
import { RdbExport } from '../rdb-export.js';
import { usedBytesOf } from './info/memory.js';
import { requireAdmin } from './monitoring.js';
import { type PortCommand, quoted } from './subcommands.js';

const CHUNK_BYTES = 256 * 1024;
const KEEP_ALIVE_MS = 1000;
/** The disk keeps this much for the WAL, besides the size of a snapshot. */
const SPARE_BYTES = 256 * 1024 * 1024;
const ONLY_FILES = 'ERR Cashe has no Redis replicas: SYNC serves only redis-cli --rdb';

export function syncCommands(backups: Backups): readonly PortCommand[] {
  /** The role that each connection has announced. A replica would download the file endlessly. */
  const kinds = new WeakMap<Connection, 'tool' | 'replica'>();
  let isBusy = false;
  const sync = (client: Connection): Later => {
    requireAdmin(client, 'backup');
    const getsPushes =
      client.subscriptions > 0 ||
      client.tracking !== undefined ||
      client.port.monitors.clients.has(client);
    // `redis-cli --cluster backup` sends only CLUSTER NODES first, and visits each primary.
    const isPerPrimary = client.hasAskedNodes && !kinds.has(client);
    const isTool = isPerPrimary || kinds.get(client) === 'tool';
    if (!isTool || getsPushes) throw new CommandError(ONLY_FILES);
    if (isBusy) throw new CommandError('TRYAGAIN this node is already sending an RDB file');
    isBusy = true;
    return (responder) =>
      void transfer(client, backups, isPerPrimary)
        .finally(() => {
          isBusy = false;
          client.close();
        })
        .then(
          () => responder.replyEncoded(''),
          (error: unknown) =>
            responder.fail(new CommandError(binaryOfText(`ERR ${errorText(error)}`))),
        );
  };
  return [
    {
      name: 'replconf',
      group: 'server',
      summary: 'Accepts the options that `redis-cli --rdb` sends before `SYNC`.',
      syntax: 'option value [option value ...]',
      arity: -3,
      timing: 'immediate',
      run: (client, args) => {
        if (args.length % 2 === 0) throw new CommandError('ERR syntax error');
        for (let at = 1; at < args.length; at += 2) {
          const option = `${quoted(args[at]!)} ${quoted(args[at + 1]!)}`.toLowerCase();
          if (option.startsWith('listening-port ')) kinds.set(client, 'replica');
          if (option === 'capa eof' && !kinds.has(client)) kinds.set(client, 'tool');
          if (!/^(capa|rdb-only) /.test(option)) {
            throw new CommandError(`ERR Unrecognized REPLCONF option: ${quoted(args[at]!)}`);
          }
        }
        return OK_REPLY;
      },
    },
    {
      name: 'sync',
      group: 'server',
      summary:
        'Sends an RDB file to `redis-cli --rdb` or `--cluster backup`, and closes the connection.',
      syntax: '',
      arity: 1,
      run: sync,
    },
  ];
}

async function transfer(
  client: Connection,
  backups: Backups,
  isPerPrimary: boolean,
): Promise<void> {
  const { socket } = client;
  const closed = new AbortController();
  const removeHook = client.onClose(() => closed.abort());
  let file: ScratchFile | undefined;
  try {
    file = await backups.createFile('export.rdb');
    const covered = isPerPrimary
      ? await client.redirects?.heldMap.slotsCoveredBy(['sync'])
      : undefined;
    // Empty lines keep proxies from closing the connection.
    const timer = setInterval(() => socket.writable && socket.write('\n', 'latin1'), KEEP_ALIVE_MS);
    await save(client, backups, file, covered, closed.signal).finally(() => clearInterval(timer));
    // An error reply would become part of the file.
    await send(client, file, !isPerPrimary).catch(() => socket.destroy());
  } finally {
    removeHook();
    await file?.abandon();
  }
}

async function save(
  { origin, port }: Connection,
  backups: Backups,
  file: ScratchFile,
  covered: Uint8Array | undefined,
  signal: AbortSignal,
): Promise<void> {
  const { calls } = port.dispatcher;
  const keptBytes = usedBytesOf(calls.status()) + SPARE_BYTES;
  const rdb = new RdbExport(file, 'redis-7.4', () => '');
  const write = async (message: Uint8Array): Promise<void> => {
    if ((await backups.freeBytes()) - message.length < keptBytes) {
      throw new Error("this node's disk has no room for the RDB file; use cashe export");
    }
    await rdb.add(message);
  };
  await rdb.start();
  const only = covered?.includes(0)
    ? new Set(calls.slotHistory().groups.slots.filter((_, slot) => covered[slot] === 1))
    : undefined;
  await backups.read({ only, origin, signal, write });
  if (rdb.lacksEntries)
    throw new Error('an RDB file cannot hold some stream entries; cashe export names their keys');
  await rdb.finish();
  const losses = rdb
    .losses()
    .filter((line) => !line.startsWith(' '))
    .join('; ');
  if (losses !== '') port.log.warn('an RDB file lacks properties of some keys', { losses });
}

async function send(
  { origin, port, socket }: Connection,
  file: ScratchFile,
  hasMark: boolean,
): Promise<void> {
  const write = (bytes: Uint8Array | string): Promise<void> =>
    new Promise((resolve, reject) => {
      port.statistics.outputBytes += bytes.length;
      socket.write(bytes, 'latin1', (error) => (error ? reject(error) : resolve()));
    });
  const [mark, buffer] = [randomBytes(20).toString('hex'), Buffer.allocUnsafe(CHUNK_BYTES)];
  socket.setTimeout(port.portLimits.outputStallMs);
  await write(hasMark ? `$EOF:${mark}\r\n` : `$${file.bytes}\r\n`);
  for (let at = 0, count = 1; count > 0; at += count) {
    if (!port.isAdmin(origin.principal)) throw new Error('the permission was revoked');
    count = await file.read(buffer, at);
    if (count > 0) await write(buffer.subarray(0, count));
  }
  if (hasMark) await write(mark);
}

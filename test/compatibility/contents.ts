/** Describes what a cluster holds, in a form that does not depend on how a release stores it. */
import { createHash } from 'node:crypto';
import type { Cashe } from '@cashe/client';

/** Maps `DATABASE KEY` to the key's type and a hash of its content. */
export type Contents = Record<string, string>;
type Run = (...args: (string | number | Uint8Array)[]) => Promise<unknown>;

const DATABASES = 16;
const LISTED_MAX = 1_000_000;

/** Turns every byte string of a reply into Latin-1 text, which keeps all bytes. */
function plain(reply: unknown): unknown {
  if (reply instanceof Uint8Array) return Buffer.from(reply).toString('latin1');
  if (reply instanceof Map) return [...reply].flat().map(plain);
  if (Array.isArray(reply)) return reply.map(plain);
  if (typeof reply === 'object' && reply !== null) return Object.entries(reply).flat().map(plain);
  return reply;
}

const listOf = <T = unknown>(reply: unknown): T[] => reply as T[];
const bytesOf = (text: unknown): Buffer => Buffer.from(String(text), 'latin1');
const hashOf = (value: unknown): string =>
  createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 16);

function pairsOf(reply: unknown): [unknown, unknown][] {
  const flat = listOf(reply);
  return flat.flatMap((name, n) => (n % 2 === 0 ? [[name, flat[n + 1]]] : []));
}

function pick(reply: unknown, ...names: string[]): unknown[] {
  const fields = new Map(pairsOf(reply));
  return names.map((name) => fields.get(name));
}

/** Leaves out idle times, and the numbers that describe the storage or are derived. */
async function streamOf(run: Run, key: Uint8Array): Promise<unknown> {
  const info = await run('XINFO', 'STREAM', key);
  const groups = [];
  for (const group of listOf(await run('XINFO', 'GROUPS', key))) {
    const [name, lastId] = pick(group, 'name', 'last-delivered-id');
    const pending = await run('XPENDING', key, bytesOf(name), '-', '+', LISTED_MAX);
    const consumers = await run('XINFO', 'CONSUMERS', key, bytesOf(name));
    groups.push([
      name,
      lastId,
      listOf<unknown[]>(pending).map(([id, owner, , deliveries]) => [id, owner, deliveries]),
      listOf(consumers).map((consumer) => pick(consumer, 'name', 'pending')),
    ]);
  }
  const ids = pick(info, 'length', 'last-generated-id', 'max-deleted-entry-id', 'entries-added');
  return [ids, await run('XRANGE', key, '-', '+'), groups];
}

/** A hash without field TTLs has the description that it had before they existed. */
async function fieldsOf(run: Run, key: Uint8Array): Promise<unknown> {
  const pairs = pairsOf(await run('HGETALL', key)).sort();
  const names = pairs.map(([name]) => bytesOf(name));
  const ttls = listOf(await run('HPTTL', key, 'FIELDS', names.length, ...names));
  return pairs.map((pair, at) => (ttls[at] === -1 ? pair : [...pair, 'expiring']));
}

const readers: Record<string, (run: Run, key: Uint8Array) => Promise<unknown>> = {
  string: (run, key) => run('GET', key),
  hash: fieldsOf,
  set: async (run, key) => listOf(await run('SMEMBERS', key)).sort(),
  zset: (run, key) => run('ZRANGE', key, 0, -1, 'WITHSCORES'),
  list: (run, key) => run('LRANGE', key, 0, -1),
  stream: streamOf,
};

export async function contentsOf({ commands }: Cashe): Promise<Contents> {
  const contents: Contents = {};
  const runIn =
    (database: number): Run =>
    async (...args) =>
      plain(await commands.execute(args, { database, as: 'bytes' }));
  for (let database = 0; database < DATABASES; database += 1) {
    const run = runIn(database);
    const describe = async (name: string): Promise<void> => {
      const key = bytesOf(name);
      const type = String(await run('TYPE', key));
      const expiry = (await run('PTTL', key)) === -1 ? '' : ' expiring';
      const label = name.length > 100 ? `${name.slice(0, 20)}…${hashOf(name)}` : name;
      const content = hashOf(await readers[type]?.(run, key));
      contents[`${database} ${label}`] = `${type}${expiry} ${content}`;
    };
    await Promise.all(listOf<string>(await run('KEYS', '*')).map(describe));
  }
  for (const library of listOf(await runIn(0)('FUNCTION', 'LIST', 'WITHCODE'))) {
    const [name, code] = pick(library, 'library_name', 'library_code');
    contents[`library ${name}`] = hashOf(code);
  }
  return contents;
}

/** Reads a stream from a running Redis, with its counters and its consumer groups. */
import { type Bytes, listOf } from '@cashe/codec';
import { PRODUCERS_LOST } from '@cashe/commands';
import { EMPTY_STREAM, PAGE_ITEMS_MAX, type Page, streamStatePage } from '../page.js';
import { type Readable, recordOf, textOf } from './redis-source.js';

const ID_PART_LIMIT = 2n ** 64n;

/** `count` is the number of entries per page. */
export async function* streamPages(
  redis: Readable,
  key: Bytes,
  count: number,
  onLoss: (what: string) => void,
): AsyncGenerator<Page> {
  const info = recordOf(await redis.call('XINFO', 'STREAM', key));
  const lastId = info.get('last-generated-id') ?? '';
  let length = 0;
  for await (const items of ranges(redis, ['XRANGE', key], lastId, ['COUNT'], count)) {
    length += items.length;
    yield { name: 'XADD', items, isCommandPerItem: true };
  }
  if (length === 0) yield EMPTY_STREAM;
  // Redis has these counters since 7.0.
  const added = info.get('entries-added') ?? String(length);
  yield streamStatePage(lastId, added, info.get('max-deleted-entry-id') ?? '0-0');
  if (Number(info.get('groups')) > 0) yield* groupPages(redis, key, lastId);
  if (Number(info.get('iids-tracked')) > 0) onLoss(PRODUCERS_LOST);
}

/** Converts a group of XINFO GROUPS into the arguments of CASHE.XRESTORE. */
export function groupItemOf(group: ReadonlyMap<Bytes, Bytes>): Bytes[] {
  const position = [group.get('last-delivered-id') ?? '', group.get('entries-read') || '-1'];
  return ['GROUP', group.get('name') ?? '', ...position];
}

async function* groupPages(redis: Readable, key: Bytes, lastId: Bytes): AsyncGenerator<Page> {
  const page = (items: Bytes[][]): Page => ({
    name: 'CASHE.XRESTORE',
    items,
    isCommandPerItem: true,
  });
  const ago = (idleMs: Bytes = '0'): Bytes => String(Date.now() - Number(idleMs));
  for (const group of listOf(await redis.call('XINFO', 'GROUPS', key)).map(recordOf)) {
    const name = group.get('name') ?? '';
    const consumers = listOf(await redis.call('XINFO', 'CONSUMERS', key, name)).map(recordOf);
    yield page([
      groupItemOf(group),
      ...consumers.map((one) => {
        const [idleMs, inactiveMs = idleMs] = [one.get('idle'), one.get('inactive')];
        const item = ['CONSUMER', name, one.get('name') ?? '', ago(idleMs)];
        return inactiveMs === idleMs
          ? item
          : [...item, inactiveMs === '-1' ? '-1' : ago(inactiveMs)];
      }),
    ]);
    for await (const pending of ranges(
      redis,
      ['XPENDING', key, name],
      lastId,
      [],
      PAGE_ITEMS_MAX,
    )) {
      yield page(
        pending.map(([id = '', consumer = '', idleMs, deliveries = '']) => {
          // An entry that XNACK has released has the idle time -1, and can be claimed at once.
          return ['PENDING', name, consumer, id, idleMs === '-1' ? '0' : ago(idleMs), deliveries];
        }),
      );
    }
  }
}

/** Pages through a command that takes a range of IDs, and whose items each start with an ID. */
async function* ranges(
  redis: Readable,
  command: readonly Bytes[],
  lastId: Bytes,
  beforeCount: readonly Bytes[],
  count: number,
): AsyncGenerator<Bytes[][]> {
  for (let start = '-'; ; ) {
    const range = await redis.call(...command, start, lastId, ...beforeCount, String(count));
    const items = listOf(range).map((item) => listOf(item).flat().map(textOf));
    yield items;
    const id = items.at(-1)?.[0];
    if (id === undefined || id === lastId || items.length < count) return;
    // Continue at the next possible ID, because ranges can be exclusive only since Redis 6.2.
    const [ms = 0n, sequence = 0n] = id.split('-').map(BigInt);
    start = sequence + 1n < ID_PART_LIMIT ? `${ms}-${sequence + 1n}` : `${ms + 1n}-0`;
  }
}

// These bytes are in logs, snapshots and backups, so they must never change.
import { ModelServer } from '../support/model-server.js';

function stored(...commands: string[]): string[] {
  const server = new ModelServer();
  for (const command of commands) server.run(...command.split(' '));
  const { elements } = server.keys.get('k');
  return elements.range(0, elements.size);
}

/** FNV-1a of `a` is 0xe40c292c. */
const A = '\x72\x06\x14\x96a';

describe('the stored form', () => {
  it('of a hash and a set has the hash of each name before it', () => {
    expect(stored('hset k a 1')).toEqual([A, '1']);
    expect(stored('sadd k a')).toEqual([A, '']);
  });

  it.each([
    ['1.5', '\xbf\xf8\0\0\0\0\0\0'],
    ['-1.5', '\x40\x07\xff\xff\xff\xff\xff\xff'],
    ['-0', '\x80\0\0\0\0\0\0\0'],
  ])('of a sorted set has the score %s in both indexes', (score, bytes) => {
    expect(stored(`zadd k ${score} a`)).toEqual([A, bytes, `\x80${bytes}a`, '']);
  });

  it('of a list has positions around 0', () => {
    const elements = stored('rpush k b d', 'lpush k a', 'linsert k after b c');
    expect(elements).toEqual(['\x7f', 'a', '\x80', 'b', '\x80\x80', 'c', '\x81', 'd']);
  });

  it('of a stream starts with its metadata', () => {
    const long = 'v'.repeat(130);
    expect(stored('xadd k 9-1 a b', `xadd k 12-0 f ${long}`, 'xdel k 9-1')).toEqual([
      ...['', '\x05\x0212\x010\x04\x019\x011\x012'],
      ...['\x0212\x010', `\x01f\x82\x01${long}`],
    ]);
  });

  it('of a stream ends with its groups, consumers and pending entries', () => {
    const read = 'xreadgroup group g me streams k >';
    expect(stored('xadd k 9-1 a b', 'xgroup create k g 0', read).slice(4)).toEqual([
      ...['\x80g', '\x04\x019\x011\x011'],
      ...['\x81\x01gme', '1800000001000'],
      ...['\x82\x01g\x019\x011', '\x02me\x0d1800000001000\x011'],
      ...['\x83\x01g\x02me\x019\x011', ''],
    ]);
  });
});

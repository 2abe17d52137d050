import { BASE_FORMAT, idempotencyErrors, unitOf } from '@cashe/codec';
import { serversSharingAnEngine } from './support/script-server.js';

const newServer = serversSharingAnEngine();
const token = { id: 'twelve bytes', fingerprint: 'request1', step: 1, ttlMs: 9, records: 'all' };
const reused = `ERR ${idempotencyErrors.IDEMPOTENCY_KEY_REUSED}`;

it.each([
  ['has written nothing', 'none', '', 'ERR no', undefined],
  ['has written', 'kept', "redis.call('INCR', 'n')", 'ERR no', undefined],
  ['imitates the rejection of its token', 'kept', '', reused, undefined],
  ['has a record that an older member may read', 'kept', '', 'ERR no', 'old'],
])('repeats the outcome of a failed script that %s', (_, scriptWrites, code, error, member) => {
  const server = newServer();
  const outdatedMember = (format) => (format > BASE_FORMAT ? member : undefined);
  server.environment = { ...server.environment, outdatedMember };
  const args = ['eval', `${code} return redis.error_reply(ARGV[1])`, '0', error];
  const unit = { ...unitOf(args), idempotency: { ...token, anchor: 'n' } };
  const expected = { replies: [`-${error}\r\n`], scriptWrites };
  expect(server.send([unit])).toMatchObject(expected);
  expect(server.send([unit])).toMatchObject({ ...expected, changes: [] });
});

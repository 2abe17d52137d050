// What the comparison with Redis cannot see: permissions, shards and orders that Redis leaves open.
import { slotOfBinary } from '@cashe/codec';
import { commandNamed, keysOf } from '../../src/index.js';
import { errorWith, granting } from '../support/expectations.js';
import { ModelServer } from '../support/model-server.js';

function serverWith(...commands: string[]) {
  const server = new ModelServer();
  const run = (command: string) => server.run(...command.split(' '));
  commands.forEach(run);
  return { server, run };
}

describe('SORT', () => {
  it('orders by text, with missing weights first and equal ones by item', () => {
    const { run } = serverWith('rpush l d c b a', 'mset w_a y w_b x w_c y');
    expect(run('sort l by w_* alpha')).toEqual(['d', 'b', 'a', 'c']);
    expect(run('sort l by w_* alpha desc limit 1 2')).toEqual(['a', 'b']);
  });

  it('returns a set in the order of its bytes if it is not to be sorted', () => {
    expect(serverWith('sadd s 9 10 x').run('sort s by nosort')).toEqual(['10', '9', 'x']);
  });

  it.each(['get', 'by'])('reads no key through %s that the caller may not read', (option) => {
    const { server, run } = serverWith('rpush mine 1', 'mset secret1 5 mine1 6');
    server.authorizer = granting({ read: 'mine' });
    expect(run(`sort_ro mine ${option} secret*`)).toEqual(errorWith('NOPERM'));
    expect(run(`sort_ro mine ${option} mine*`)).toHaveLength(1);
  });

  it('reads only keys of its own shard in a sharded cluster', () => {
    const { server, run } = serverWith('rpush {a} 1', 'mset {a}1 near b1 far');
    server.environment = { ownsSlot: (slot) => slot !== slotOfBinary('b1') };
    expect(run('sort {a} get {a}*')).toEqual(['near']);
    expect(run('sort {a} get b*')).toEqual(errorWith('CROSSSLOT'));
  });
});

it.each([
  ['sort k get store by store store a store b', ['k', 'b']],
  ['sort k get store desc', ['k']],
  ['georadius k 1 2 3 m storedist store store b', ['k', 'b']],
  ['georadiusbymember k store 3 m', ['k']],
])('%s declares the key that it writes', (command, keys) => {
  const args = command.split(' ');
  expect(keysOf(commandNamed(args[0]), args)).toEqual(keys);
});

describe('SWAPDB', () => {
  it('keeps a key that has the name of its spare key', () => {
    const { server, run } = serverWith('set \xffswapdb kept', 'copy \xffswapdb k db 1', 'set k 0');
    run('swapdb 0 1');
    expect([run('dbsize'), run('get k')]).toEqual([1, 'kept']);
    server.database = 1;
    expect([run('dbsize'), ...run('mget k \xffswapdb')]).toEqual([2, '0', 'kept']);
  });

  it('needs permissions on all keys, and a single shard', () => {
    const { server, run } = serverWith('set k v');
    server.authorizer = granting({ read: 'k', write: '' });
    expect(run('swapdb 0 1')).toEqual(errorWith('NOPERM'));
    server.authorizer = undefined;
    server.environment = { ownsSlot: () => true };
    expect(run('swapdb 0 1')).toEqual(errorWith('several shards'));
    expect(run('get k')).toBe('v');
  });
});

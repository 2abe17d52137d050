// The keys that commands and scripts use together, with one shard and with several.
import { KeyGroups } from '@cashe/codec';
import { errorWith, granting, transaction } from '../../commands/test/support/expectations.js';
import { ModelServer } from '../../commands/test/support/model-server.js';
import { newEngine } from './support/script-server.js';

const scripts = newEngine();
const setBoth = "redis.call('set', KEYS[1], 1) return redis.call('incr', ARGV[1])";
const tryDelete = "local ok = pcall(redis.call, 'del', 'item')";
const leavesRest = `${tryDelete} redis.call('sadd', '{' .. KEYS[1] .. '}rest', 1) return ok`;

function observed(groups = '') {
  const server = new ModelServer();
  const seen: string[] = [];
  const keyObserver = {
    groups: KeyGroups.parse(groups),
    usedTogether: (keys) => seen.push([...new Set(keys.map(({ tag }) => tag))].join(' ')),
    needsOneShard: (failure) => seen.push(failure),
  };
  server.environment = { scripts, keyObserver };
  return { server, seen };
}

/** The shard owns only the slot of `own`. */
function sharded(groups = '', own = 'tag') {
  const server = new ModelServer();
  const keySlots = { groups: KeyGroups.parse(groups), isChanging: (key) => key === 'changing' };
  const ownsSlot = (slot) => slot === keySlots.groups.slotOf(own, 0);
  server.environment = { scripts, keySlots, ownsSlot };
  return server;
}

describe('with one shard', () => {
  it('declared and undeclared keys are reported, unless they are together already', () => {
    const { server, seen } = observed('q:*');
    server.run('eval', setBoth, 3, 'a', 'unused', '', 'b');
    server.run('eval', setBoth, 1, 'q:1', 'q:2');
    server.run('eval', setBoth, 1, 'a', '{a}b');
    server.run('rpush', 'high', 1);
    server.run('brpop', 'high', 'low', 0);
    expect(seen).toEqual(['a unused b', 'high low']);
  });

  it('a common prefix does not hide a different hash tag', () => {
    const { server, seen } = observed('q:*');
    server.run('sunion', 'q:1', 'q:2', 'q:{a}', 'aq:');
    server.run('sunion', 'x{b}1', 'x{b}2{c}', 'y{b}', 'x{bc}');
    expect(seen).toEqual(['q:1 a aq:', 'b bc']);
  });

  it('keys to which the caller has no access are not reported', () => {
    const { server, seen } = observed();
    server.authorizer = granting({ read: 'own', write: 'own' });
    server.run('sunion', 'user:1', 'session:1');
    server.run('eval', 'return 1', 3, 'own1', 'user:1', 'own2');
    expect(seen).toEqual(['own1 own2']);
  });

  it('independent commands are not reported', () => {
    const { server, seen } = observed();
    server.run('msetnx', 'x', 1, 'y', 1);
    server.send([transaction('SET a 1', 'MSET b 1 c 1', 'DEL a b', 'RENAME c d')]);
    server.run('eval', leavesRest, 1, 'tag');
    expect(seen).toEqual(['c d']);
    server.run('eval', tryDelete, 1, 'tag');
    expect(seen).toEqual(['c d', 'tag item']);
  });

  it('only the commands that cannot span shards are reported as failures', () => {
    const { server, seen } = observed();
    server.run('mset', 'x', 1, 'y', 1);
    server.run('keys', '*');
    server.run('eval', "return redis.call('del', unpack(redis.call('keys', 'x')))", 1, 'k');
    server.run('eval', "return redis.call('get', 'a\\27')", 0);
    server.run('set', 'z', 1);
    server.run('swapdb', 0, 2);
    server.run('function', 'list');
    server.send([transaction('SCRIPT LOAD return')]);
    server.run('eval', "return redis.call('flushdb')", 0);
    expect([...new Set(seen)]).toEqual([
      'flushdb in a script or transaction: it covers all shards',
    ]);
  });
});

describe('with several shards', () => {
  it('CROSSSLOT names the group that makes the script work', () => {
    const call = ['eval', setBoth, 1, 'cart:1', 'stock:2'];
    const server = sharded('', 'cart:1');
    expect(server.run(...call)).toEqual(errorWith(/^CROSSSLOT .* key group 'cart:\* stock:\*' to/));
    expect(server.keys.size).toBe(0);
    expect(sharded('cart:* stock:*', 'cart:1').run(...call)).toBe(1);
    expect(sharded('', '1').run('rename', '1', '2')).toEqual(errorWith(/key group 'db=0'/));
  });

  it('CROSSSLOT names every database that keys without a pattern need', () => {
    const server = sharded('db=0', '1');
    server.run('set', '1', 1);
    expect(server.run('move', '1', 2)).toEqual(errorWith(/key group 'db=0 db=2'/));
  });

  it('a script that lists no key is counted when it fails', () => {
    const server = sharded();
    let count = 0;
    server.environment = {
      ...server.environment,
      ownsSlot: () => false,
      onCrossSlot: () => count++,
    };
    expect(server.run('eval', "redis.call('get', 'a')", 0)).toEqual(errorWith(/in KEYS/));
    expect(count).toBe(1);
  });

  it('only a script that is written for a cluster can catch a delete in another shard', () => {
    expect(sharded().run('eval', leavesRest, 1, 'tag')).toBeNull();
    expect(sharded('tag item').run('eval', leavesRest, 1, 'tag')).toBe(1);
    expect(sharded().run('eval', tryDelete, 1, 'tag')).toEqual(errorWith(/^CROSSSLOT/));
  });

  it('no key is written to the shard of another database, or while its group changes', () => {
    const server = sharded('db=1', 'a');
    server.run('set', 'a', 1);
    expect(server.run('move', 'a', 1)).toEqual(errorWith(/^CROSSSLOT/));
    expect(server.run('move', 'a', 2)).toBe(1);
    expect(server.run('mset', 'a', 1, 'changing', 1)).toEqual(errorWith(/^TRYAGAIN/));
  });
});

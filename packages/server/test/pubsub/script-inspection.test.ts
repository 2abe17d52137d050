import { LuaEngine } from '@cashe/lua';
import { errorWith, granting } from '../../../redis/commands/test/support/expectations.js';
import { ModelServer } from '../../../redis/commands/test/support/model-server.js';
import { inspectFromScript } from '../../src/pubsub/script-inspection.js';

describe('a script', () => {
  const topic = { local: new Set([1, 2]), remote: new Map([['peer', 3]]) };
  const topics = { channel: ['mine', 'mine2', 'theirs'], pattern: ['*'], shard: [] };
  const pubsub = { topicsOf: (kind) => new Map(topics[kind].map((name) => [name, topic])) };
  const nodeCommands = new Map([['pubsub', (args, run) => inspectFromScript(pubsub, args, run)]]);
  const server = new ModelServer();
  server.environment = { scripts: new LuaEngine(() => undefined, undefined, nodeCommands) };
  server.authorizer = granting({ read: 'mine' });

  it.each([
    ['channels', ['mine', 'mine2']],
    ['CHANNELS *2', ['mine2']],
    ['numsub mine mine3', ['mine', 5, 'mine3', 0]],
    ['shardnumsub mine', ['mine', 0]],
    ['numpat', 1],
    ['numsub theirs', errorWith('NOPERM')],
    ['numpat x', errorWith('wrong number')],
  ])('calls PUBSUB %s', (args, reply) => {
    const source = "return redis.call('PubSub', unpack(ARGV))";
    expect(server.run('eval', source, 0, ...args.split(' '))).toEqual(reply);
  });

  it('measures CPU time with os.clock', () => {
    const source = 'local start = os.clock() repeat until os.clock() > start return type(start)';
    expect(server.run('eval', source, 0)).toBe('number');
    expect(server.run('eval', 'return os.execute or os.getenv or os.exit', 0)).toBeNull();
  });

  it('keeps empty JSON arrays on request, until it ends', () => {
    const [json, roundTrip] = ['[[],{},[1]]', 'return cjson.encode(cjson.decode(ARGV[1]))'];
    const opted = `cjson.decode_array_with_array_mt(true) ${roundTrip}`;
    expect(server.run('eval', opted, 0, json)).toBe(json);
    expect(server.run('eval', roundTrip, 0, json)).toBe('[{},{},[1]]');
  });
});

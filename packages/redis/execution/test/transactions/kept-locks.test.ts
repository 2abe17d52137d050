// A flush leaves locks. The commands around it run against buffered writes, on a shard or on the
// coordinator, and must see what `apply` then does. A model gives the replies of random requests.

import { ALL_SLOTS, asLock, COORDINATOR_KEY, opFor, unitOf } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { IN_1, IN_2 } from '../../../../core/host/test/support/groups.js';
import { seeded } from '../../../../core/store/test/support/random.js';
import { execute, repliesOf, startCommands } from '../support/command-client.js';
import { start } from '../support/gathering-cluster.js';

const TTL_MS = 3_600_000;

class Model {
  readonly keys = new Map<string, { value: string; isLock: boolean; isRetimed?: boolean }>();
  readonly reached = { kept: 0, keptRetimed: 0, readAfterFlush: 0 };
  hasFlushed = false;

  reply([name, key, value]: string[]): unknown {
    const old = this.keys.get(key);
    if (this.hasFlushed && old?.isLock && name === 'GET') this.reached.readAfterFlush++;
    if (name === 'GET') return old?.value ?? null;
    if (name === 'DBSIZE') return this.keys.size;
    if (name === 'KEYS') return [...this.keys.keys()].sort();
    if (name === 'DEL') return Number(this.keys.delete(key));
    if (name === 'PEXPIRE' && old) old.isRetimed = true;
    if (name === 'PEXPIRE') return old ? 1 : 0;
    if (name === 'SET') return this.keys.set(key, { value, isLock: false }) && 'OK';
    this.hasFlushed = true;
    for (const [one, { isLock, isRetimed }] of this.keys) {
      if (!isLock) this.keys.delete(one);
      else this.reached[isRetimed ? 'keptRetimed' : 'kept']++;
    }
    return 'OK';
  }
}

async function oneShard() {
  const { client, leader } = await startCommands();
  const writeOp = (op) => client.write(leader, [op]);
  return { writeOp, writeUnits: (units) => writeOp(execute(...units)) };
}

async function coordinator(readsReplicas: boolean) {
  const { client, sim, writeOp } = await start({ readsReplicas });
  const scoped = (unit) =>
    /^(FLUSH|DBSIZE|KEYS)/.test(unit.commands[0][0]) ? { ...unit, scope: ALL_SLOTS } : unit;
  const writeUnits = (units) =>
    client.write(sim.nodes[0], [{ ...execute(...units.map(scoped)), key: COORDINATOR_KEY }]);
  return { writeOp, writeUnits };
}

it.each([
  ['one shard', [IN_1], true],
  ['the coordinator, which reads its replicas', [IN_1, IN_2], true],
  ['the coordinator, which fetches keys', [IN_1, IN_2], false],
])('a flush leaves the locks on %s', async (_, tags, readsReplicas) => {
  const { writeOp, writeUnits } = await (tags.length === 1
    ? oneShard()
    : coordinator(readsReplicas));
  const random = seeded(1);
  const pick = (list) => list[random(list.length)];
  const keys = tags.flatMap((tag) => ['a', 'b', 'c'].map((name) => `{${tag}}${name}`));
  const model = new Model();
  /** A response may cover only the first commands. */
  const run = async (commands) => {
    const replies = repliesOf(await writeUnits(commands.map((args) => unitOf(args))));
    const rest = commands.slice(replies.length);
    return rest.length === 0 ? replies : [...replies, ...(await run(rest))];
  };
  for (let round = 0; round < 40; round++) {
    for (const key of [pick(keys), pick(keys)]) {
      await writeOp(asLock(opFor.set(key, Buffer.from('lock'), TTL_MS)));
      model.keys.set(key, { value: 'lock', isLock: true });
    }
    const commands = Array.from({ length: 8 }, () => {
      const key = pick(keys);
      const writes = [
        ['SET', key, 'v'],
        ['DEL', key],
        ['PEXPIRE', key, `${TTL_MS}`],
      ];
      const others = [['FLUSHDB'], ['FLUSHALL'], ['DBSIZE'], ['KEYS', '*'], ['GET', key]];
      return pick([...writes, ...others, ['GET', key]]);
    });
    for (const request of [[['GET', keys[0]], ...commands], keys.map((key) => ['GET', key])]) {
      model.hasFlushed = false;
      for (const one of model.keys.values()) one.isRetimed = false;
      const replies = (await run(request)).map((one) => (Array.isArray(one) ? one.sort() : one));
      expect([request, replies]).toEqual([request, request.map((args) => model.reply(args))]);
    }
  }
  for (const count of Object.values(model.reached)) expect(count).toBeGreaterThan(2);
});

// An invalidation reaches the shards at different times, while another client moves tagged keys
// between them. In whichever order the calls apply, no key may be left once all have returned,
// except those that the client has tagged after its invalidation.
import { type Cashe, wildcardTag } from '@cashe/client';
import { expect, it } from '@jest/globals';
import { UnaryFronts } from '../../src/clients/unary-client.js';
import { SeededRandom } from '../../src/environment/random.js';
import { currentLeader } from '../../src/node/members.js';
import { connectSdk, links, sdkOf, startSdk } from '../support/sdk-scenario.js';

function taggedWrites(cashe: Cashe, tags: string[]): Promise<unknown>[] {
  return [
    cashe.set('a', 'new', { tags }),
    cashe.transaction({
      if: [{ key: 'b', exists: true }],
      else: [{ set: 'b', value: 'new', tags }],
    }),
    Promise.all([cashe.commands.hset('c', { new: 1 }), cashe.commands.settags('c', tags)]),
  ];
}

it.each([
  ['rename', 'an SDK client', 'tag'],
  ['rename', 'invalidateTags', wildcardTag('row:')],
  ['copy', 'a proxy session', 'tag'],
])(
  'no key escapes its invalidation by %s, if %s sends that',
  async (command, sender, tag) => {
    const { cashe: sdk, scenario, settle } = await startSdk({ shardCount: 3, network: links(1) });
    const { nodes, simulation } = scenario;
    const isProxy = sender === 'a proxy session';
    const cashe = isProxy ? sdkOf(new UnaryFronts(simulation).coreOf(nodes[0]!)!, simulation) : sdk;
    const other = connectSdk(scenario, 'c1');
    const random = new SeededRandom(1);
    for (let round = 0; round < 12; round++) {
      const keys = Array.from({ length: 8 }, (_, at) => `draft:${round}:${at}`);
      await settle(keys.map((key) => cashe.set(key, 'old', { tags: [tag] })));
      // These delay the invalidation in one shard: it follows them, and they need many batches.
      const calls: Promise<unknown>[] = Array.from({ length: random.below(12) }, (_, at) =>
        cashe.commands.defineScript('s')([`busy${round}`], ['[]', `${at % 2 ? 31 : 1}`]),
      );
      calls.push(tag === 'tag' ? cashe.invalidateTag(tag) : cashe.invalidateTags(['x', 'row:1']));
      const later = isProxy ? [] : taggedWrites(cashe, [tag]);
      await simulation.pass(random.between(0, 6));
      const moves = keys.map((key) => other.commands.execute([command, key, `live:${key}`]));
      if (round % 6 === 5 && !isProxy) {
        const leader = currentLeader(nodes, 1 + random.below(3))!;
        simulation.time.after(random.between(0, 20), () => leader.crash(() => false));
        simulation.time.after(100, () => leader.start());
      }
      expect((await settle([...moves, ...later, ...calls])).at(-1)).toBeUndefined();
      expect(await settle([other.count()])).toEqual([later.length]);
    }
  },
  120_000,
);

/**
 * Operators' mistakes. Each takes a healthy cluster of three, makes its mistake on the node `id`
 * under a restarting supervisor, writes through new clients, and does what the messages say.
 */
import { cpSync, renameSync, rmSync } from 'node:fs';
import { SeededRandom } from '@cashe/simulator';
import { expect } from '@jest/globals';
import { flagIn, Operator, THREE } from '../support/operator.js';

type Mistake = (site: Operator, id: string, others: string[]) => Promise<void>;

async function followStrayAdvice(site: Operator, id: string, cause: RegExp): Promise<void> {
  const advice = await site.refusal(id);
  expect(advice).toMatch(cause);
  await site.write(...THREE);
  await site.stop(id);
  await site.runCommands(advice);
  site.start(id, [flagIn(advice, 'leaderaddr')]);
}

/** Follows the text that ends `cashe recover`. */
async function joinRecovered(site: Operator, advice: string, ids: string[]): Promise<void> {
  expect(advice).toMatch(/move (the|each) data directory .*aside/);
  for (const id of ids) await site.moveAside(id);
  for (const id of ids) site.start(id, [flagIn(advice, 'leaderaddr')]);
}

/** Recovers a node that lacks writes, lets `returning` meet it, and undoes the recovery. */
async function undoRecovery(site: Operator, id: string, others: string[], returning: string[]) {
  await site.stop(id);
  await site.write(...others);
  await site.stop(others);
  await site.recover(id);
  await site.start(id).serves();
  for (const one of returning) site.start(one);
  for (const one of returning) expect(await site.refusal(one)).toContain('Undoing a recovery');
  await site.stop(id, 'SIGTERM');
  site.start(id);
  await site.reported(id, /may have acknowledged writes.*Undoing a recovery/);
  // The manual's steps to undo a recovery.
  await site.stop(THREE);
  await site.moveAside(id);
  for (const one of returning) {
    renameSync(site.path(one, 'tombstone'), site.path(`${one}.tombstone`));
  }
  await Promise.all(others.map((one) => site.start(one).serves()));
  await site.succeed(others[0], 'leave', id, '--replace');
  site.start(id, [site.seed(others[0])]);
}

const REPLICA_REMOVED = 'replica removed after moving to another node';

/** Stops all nodes, and recovers shard 1 from one that has all of its log. */
async function recoverShard(site: Operator, id: string, others: string[]): Promise<void> {
  await site.replicated();
  await site.stop(others);
  await site.stop(id);
  expect(await site.recover(id, '--group=1')).toMatchObject({ code: 0 });
}

/** Follows the reports of nodes that have saved their replica of a recovered shard. */
async function restoreSaved(site: Operator, ids: string[]): Promise<void> {
  for (const id of ids) {
    const advice = await site.reported(
      id,
      new RegExp(`Node ${id} reports .*shard 1.*node has saved`),
    );
    await site.runCommands(advice);
  }
}

export const mistakes: Record<string, Mistake> = {
  'an empty disk and no seed': async (site, id) => {
    await site.loseDisk(id);
    site.start(id, []);
    await followStrayAdvice(site, id, /counts this node as a member/);
  },

  'an empty disk': async (site, id, [other]) => {
    await site.loseDisk(id);
    site.start(id, [site.seed(other)]);
    const [, command] = /remove that member first \(cashe (.*?)\)/.exec(await site.refusal(id));
    await site.succeed(other, ...command.split(' '));
  },

  // Only a node that is the seed of another can be found once it has been removed.
  'a replacement without a seed': async (site) => {
    await site.restart('n1');
    await site.healthy();
    await site.loseDisk('n0');
    await site.succeed('n1', 'leave', 'n0', '--replace');
    site.start('n0');
    await followStrayAdvice(site, 'n0', /was a member of cluster/);
  },

  'a reused address and id': async (site) => {
    await site.restart('n1');
    await site.healthy();
    await site.loseDisk('n0');
    await site.succeed('n1', 'leave', 'n0');
    const unrelated = site.start('n0');
    await site.reported('n1', /Node n1 reports .*its seed/);
    await site.succeed('n0', 'set', 'own', 'value');
    // The count of keys shows that n1 has contacted the node again.
    await site.reported('n1', /Node n1 reports .*\(1 key; members: n0\)/);
    expect(unrelated.isRunning).toBe(true);
    await site.moveAside('n0');
    await site.succeed('n1', 'readmit', 'n0');
    site.start('n0', [site.seed('n1')]);
  },

  'a wrong directory': async (site, id) => {
    await site.restart(id, [`--data-dir=${site.path('wrong')}`]);
    expect(await site.refusal(id)).toContain('still exists, start with that --data-dir');
    await site.write(...THREE);
    await site.restart(id);
    rmSync(site.path('wrong'), { recursive: true });
  },

  'a wrong id': async (site, id) => {
    await site.restart(id, ['--id=typo']);
    await site.restart(id, [flagIn(await site.refusal(id), 'id')]);
  },

  'a wrong id, and so a new directory': async (site, id, others) => {
    await site.restart(id, ['--id=typo', `--data-dir=${site.path('typo')}`]);
    // With TLS, peers reject the certificate before they say whom they expect.
    await site.reported(others[0], /node typo of cluster \w+ responds at its address/);
    const advice = site.hasTls ? `--id=${id}` : await site.reported(id, /expects its member/);
    const { text } = await site.command(others[0], 'status');
    expect(text).not.toMatch(/waits for an operator|aside|empty/);
    await site.write(...others);
    await site.restart(id, [flagIn(advice, 'id')]);
    rmSync(site.path('typo'), { recursive: true });
  },

  'a wrong seed': async (site, id) => {
    site.start('spare', []);
    await site.restart(id, [site.seed('spare')]);
    const advice = await site.reported(id, /CLUSTER_MISMATCH.* its seed/);
    expect(advice).toMatch(/members: n\d, n\d, n\d.*members: spare.*keep every data directory/);
    await site.succeed(id, 'status', '--wait=100');
    await site.healthy(['spare']);
    await site.write(...THREE);
    await site.loseDisk('spare');
    await site.restart(id);
  },

  'a removal': async (site, id, [other]) => {
    await site.succeed(other, 'leave', id);
    expect(await site.refusal(id)).toContain('start it with --rejoin and with --leaderaddr');
    await site.write(...THREE);
    const node = await site.restart(id, ['--rejoin', site.seed(other)]);
    await node.logged('waiting', (line) => `${line.for}`.includes(`run cashe readmit ${id}`));
    await site.succeed(other, 'readmit', id);
    await site.healthy();
    // With --rejoin, the node would wait after its next removal instead of exiting.
    await site.restart(id, [site.seed(other)]);
  },

  'a missing identity file': async (site, id, [other]) => {
    await site.stop(id);
    rmSync(site.path(id, 'identity'));
    site.start(id, []);
    const advice = await site.refusal(id);
    expect(advice).toMatch(/"identity" is missing.* start with --(keep-cluster|leaderaddr)/);
    const flag = advice.includes('--keep') ? flagIn(advice, 'keep-cluster') : site.seed(other);
    await site.restart(id, [flag]);
  },

  'a missing genesis file': async (site, id, [other]) => {
    await site.stop(id);
    rmSync(site.path(id, 'genesis'));
    site.start(id, []);
    expect(await site.refusal(id)).toMatch(/"genesis" is missing.* start with --leaderaddr/);
    await site.restart(id, [site.seed(other)]);
  },

  'a file of another node': async (site, id, [other]) => {
    await site.stop(id);
    cpSync(site.path(other, 'node-uid'), site.path(id, 'node-uid'));
    site.start(id);
    expect(await site.refusal(id)).toMatch(/cashe leave ID --replace.* aside .*--leaderaddr/);
    await site.succeed(other, 'leave', id, '--replace');
    await site.moveAside(id);
    site.start(id, [site.seed(other)]);
  },

  'a recovery beside running members': async (site, id) => {
    await site.stop(id);
    expect((await site.recover(id)).text).toContain(`Start ${id} as usual`);
    site.start(id);
  },

  'a stopped majority': async (site, id, others) => {
    await site.stop(others);
    await site.reported(id, /bring the missing nodes back/);
    for (const one of others) site.start(one);
  },

  'a recovery of a damaged node': async (site, id, [other, third]) => {
    await site.replicated();
    await site.stop(THREE);
    rmSync(site.path(id, 'wal'), { recursive: true });
    expect((await site.recover(id)).text).toContain('use another surviving node');
    const { text } = await site.recover(other);
    await site.start(other).serves();
    await joinRecovered(site, text, [id, third]);
  },

  'a needless recovery': async (site, id, others) => {
    await site.replicated();
    await site.stop(THREE);
    const { text } = await site.recover(id);
    await site.start(id).serves();
    await joinRecovered(site, text, others);
  },

  'a second recovery': async (site, id, others) => {
    await site.replicated();
    await site.stop(THREE);
    for (const one of others) expect(await site.recover(one)).toMatchObject({ code: 0 });
    for (const one of others) site.start(one);
    for (const one of others) await site.write(one);
    const reports = await Promise.all(others.map((one) => site.reported(one, /two histories/)));
    const [advice, second] = reports.map((line) => line.slice(line.indexOf('To keep')));
    expect(second).toBe(advice);
    const [, kept, dropped] = /To keep that of (\w+).* Then stop (\w+)/.exec(advice);
    await site.runCommands(advice, /^cashe backup/);
    await site.stop(dropped);
    // The node remembers a history that it can no longer reach.
    await site.stop(kept, 'SIGTERM');
    site.start(kept);
    await site.reported(kept, /two histories/);
    await joinRecovered(site, advice, [dropped, id]);
    await site.runCommands(advice, /^cashe restore/);
  },

  'a recovery of an outdated node': (site, id, others) => undoRecovery(site, id, others, others),

  'a recovery of an outdated node, which one lost host meets': (site, id, others) =>
    undoRecovery(site, id, others, others.slice(1)),

  'a lost host that boots alone after a recovery': async (site, id, others) => {
    await site.replicated();
    await site.stop(others);
    await site.stop(id);
    const { text } = await site.recover(id);
    await site.start(id).serves();
    site.start(others[0]);
    expect(await site.refusal(others[0])).toContain('was removed');
    await site.healthy([id]);
    await joinRecovered(site, text, others);
  },
};

/** These need a cluster with shards. */
export const shardMistakes: Record<string, Mistake> = {
  'a needless recovery of a shard': async (site, id, others) => {
    await recoverShard(site, id, others);
    await site.start(id).serves();
    // Together they could elect a leader of the old shard before they meet the recovered one.
    for (const one of others) await site.start(one).logged(REPLICA_REMOVED);
  },

  'a recovery of a shard whose majority returns first': async (site, id, others) => {
    await recoverShard(site, id, others);
    await Promise.all(others.map((one) => site.start(one).serves()));
    await site.write(...others);
    site.start(id);
    await restoreSaved(site, others);
  },

  'a second recovery of a shard': async (site, id, [other, third]) => {
    await recoverShard(site, id, [other, third]);
    expect(await site.recover(other, '--group=1')).toMatchObject({ code: 0 });
    for (const one of THREE) site.start(one);
    await site.runCommands(await site.reported(third, /shard 1.*node has saved/));
  },

  'a recovery of a shard from an outdated node': async (site, id, [other, third]) => {
    await site.stop(id);
    await site.write(other, third);
    await site.stop([other, third]);
    expect(await site.recover(id, '--group=1')).toMatchObject({ code: 0 });
    await site.start(id).serves();
    // A new replica is placed only once the meta group has dropped all old ones.
    await site.start(other).logged('replica created');
    // The third node learns everything from the second, which has restarted since it learned it.
    await site.stop([id, other]);
    site.start(other);
    await site.start(third).logged(REPLICA_REMOVED);
    site.start(id);
    await restoreSaved(site, [other, third]);
  },
};

export async function make(site: Operator, name: string, id: string): Promise<void> {
  const others = THREE.filter((one) => one !== id);
  await (mistakes[name] ?? shardMistakes[name])(site, id, others);
  await site.findsEveryWrite();
}

/** Makes a random series of mistakes. Even seeds use TLS, and all but every third use shards. */
export async function makeSeries(seed: number, length: number): Promise<void> {
  const random = new SeededRandom(seed);
  const groups = 1 + (seed % 3);
  const names = Object.keys({ ...mistakes, ...(groups > 1 && shardMistakes) });
  await using site = await Operator.plan({ hasTls: seed % 2 === 0, groups });
  await site.startThree();
  const made: string[] = [];
  while (made.length < length) {
    const [name, id] = [random.pick(names), random.pick(THREE)];
    made.push(`${name} on ${id}`);
    await make(site, name, id).catch((cause) => {
      throw new Error(`seed ${seed}: ${made.join(', then ')}`, { cause });
    });
    await site.write(...THREE);
  }
}

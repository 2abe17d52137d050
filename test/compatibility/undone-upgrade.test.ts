// Goes back to the previous release after a rolling upgrade. Runs on dist: build first.
import { changeSettings } from '@cashe/bench';
import { connect } from '@cashe/client';
import { BASE_FORMAT } from '@cashe/codec';
import { AutoSplit } from '@cashe/proto';
import { afterEach, expect, it } from '@jest/globals';
import { cashe } from '../../packages/cli/test/support/command.js';
import { CYCLE } from './checked-load.js';
import { closeAll, ids, initial, startLoaded, timeouts, WAIT_MS } from './mixed-cluster.js';
import { current, previousRelease } from './releases.js';

afterEach(closeAll);

it('upgrades and goes back while the nodes keep the previous log format', async () => {
  const old = previousRelease();
  const keep = `--max-log-format=${BASE_FORMAT}`;
  const { cluster, step, oldSdk, fill } = await startLoaded(old, 2, keep);
  const status = async (): Promise<string> => {
    const { code, text } = await cashe([
      'status',
      '--wait',
      `--endpoint=${cluster.hand.place('a').client}`,
    ]);
    expect(code).toBe(0);
    return text;
  };
  const restart = (nodeIds: readonly string[], checkout: string, ...flags: string[]) =>
    step(async () => {
      for (const id of nodeIds) {
        await cluster.stop(id);
        await cluster.start(id, checkout, ...flags);
        await status();
      }
    });
  await changeSettings(cluster.hand.place('a').client, { autoSplit: AutoSplit.OFF }, WAIT_MS);
  await restart(initial, current, keep);
  await step(() => Promise.all(initial.map((id) => cluster.compacts(id, fill))), CYCLE);
  await step(() => cluster.start('d', current, keep));
  expect(await status()).toContain(`log format ${BASE_FORMAT} is kept by a, b, c, d`);

  // These would use the new format.
  const newSdk = await connect({ endpoints: cluster.hand.endpoints('a'), ...timeouts });
  const writes = [
    newSdk.set('plain', 'v'),
    newSdk.getOrSet('loaded', () => 'v', { ttlMs: WAIT_MS }),
  ];
  await Promise.all(writes).finally(() => newSdk.close());

  await restart(ids, old);
  expect(await oldSdk.get('plain')).toBe('v');
}, 600_000);

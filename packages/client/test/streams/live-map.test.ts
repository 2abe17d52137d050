// A live map against scripted nodes: what it shows between their responses, and how it fails.
import { decodeWatchQuery, encodeWatchPart } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { ADDRESSES, ModelCluster } from './support/model-cluster.js';

const up = ['up', 'up', 'up'];

class ScriptedCluster extends ModelCluster {
  unsent = [];
  /** These nodes ignore `current_values`, like those of 0.15.0. */
  outdated = [];

  respondToWatch(stream, idleMs) {
    if (this.outdated.includes(stream.address)) return super.respondToWatch(stream, idleMs);
    this.positions = decodeWatchQuery(stream.request).positions;
    return this.unsent.splice(0);
  }

  send(phase, values = {}) {
    const changes = Object.entries(values).map(([key, value]) => ({
      ...{ kind: 'set', key: Buffer.from(`n:${key}`), value: Buffer.from(value) },
      ...{ revision: 1, ordinal: 0, version: 1, previousRevision: 0 },
    }));
    this.unsent.push(encodeWatchPart({ changes, positions: [], phase }));
    return this.run(this.states, 2_000);
  }

  open(signal = undefined) {
    const source = { base: 'n:', timeoutMs: 5_000, signal, decode: (_, bytes) => `${bytes}` };
    const opened = this.watches.openMap('n:', source);
    const keep = (outcome) => Object.assign(this, { outcome });
    opened.then(keep, keep);
  }

  async load(values) {
    await this.send('begin');
    await this.send('values', values);
    await this.send('complete');
    return this.outcome;
  }
}

it('is ready only at the marker, is replaced at once, and says when it is not live', async () => {
  const cluster = new ScriptedCluster();
  cluster.open();
  await cluster.send('begin');
  for (const key of ['a', 'b', 'c']) await cluster.send('values', { [key]: '1' });
  expect(cluster.outcome).toBeUndefined();
  await cluster.send('complete');
  const map = cluster.outcome;
  const events = [];
  map.onChange((keys) => events.push(keys.join()));
  map.onStatus((isLive) => events.push(isLive));
  await cluster.send('changes', { a: '2' });
  await cluster.run(['down', 'down', 'down'], 1_000);
  await cluster.run(up, 250);
  await cluster.send('begin');
  await cluster.send('values', { a: '3', unfinished: '3' });
  expect([Object.fromEntries(map), map.isLive]).toEqual([{ a: '2', b: '1', c: '1' }, false]);
  await cluster.load({ a: '4', d: '4' });
  expect([Object.fromEntries(map), map.isLive]).toEqual([{ a: '4', d: '4' }, true]);
  await cluster.run(['hung', 'hung', 'hung'], 13_000);
  expect([events, map.failure]).toEqual([['a', false, 'a,b,c,d', true, false], undefined]);
  await cluster.run(['denying', 'denying', 'denying'], 20_000);
  expect([events.length, map.failure.code]).toEqual([6, 'PERMISSION_DENIED']);
});

it('fails if its first values stall, or if it is aborted', async () => {
  const cluster = new ScriptedCluster();
  cluster.open();
  await cluster.run(['leaderless', 'leaderless', 'leaderless'], 6_000);
  expect(cluster.outcome.message).toMatch(/^DEADLINE_EXCEEDED.*no leader/);
  cluster.open(AbortSignal.abort());
  await cluster.run(up, 250);
  expect([cluster.outcome.code, cluster.streams.size]).toEqual(['ABORTED', 0]);
});

it('passes over nodes that ignore the option, and fails clearly if all do', async () => {
  const cluster = new ScriptedCluster();
  cluster.outdated = ADDRESSES;
  cluster.open();
  await cluster.run(up, 4_000);
  expect(cluster.outcome.message).toContain('upgrade it to 0.16');

  cluster.outdated = ADDRESSES.slice(0, 2);
  cluster.open();
  const map = await cluster.load({ a: '1' });
  cluster.outdated = ADDRESSES;
  cluster.dropConnections();
  await cluster.run(up, 30_000);
  expect([map.isLive, map.failure]).toEqual([false, undefined]);
  cluster.outdated = [];
  await cluster.send('changes', { a: '2' });
  // The outdated nodes' positions would skip changes.
  expect([map.isLive, map.get('a'), cluster.positions]).toEqual([true, '2', []]);
  cluster.close();
});

// A scan is a linearizable read and does not block the node's other work. Uses simulated nodes.
import { Code, decodeCountPage, decodeScanPage, opFor, type ReadResult } from '@cashe/codec';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

async function ready(): Promise<{ sim: HostCluster; leader: SimNode; client: HostClient }> {
  const sim = await HostCluster.start();
  const leader = await sim.waitForLeader();
  const client = new HostClient(sim);
  await client.open(leader);
  return { sim, leader, client };
}

const scan = opFor.scan('', {});

function keysIn(result: ReadResult | undefined): string[] {
  if (result === undefined) throw new Error('no result');
  return decodeScanPage(result.value).keys.map(({ key }) => Buffer.from(key).toString());
}

afterEach(() => {
  jest.restoreAllMocks();
});

describe('a scan', () => {
  it('waits for the ordered index without delaying other reads', async () => {
    const { client, leader } = await ready();
    for (let batch = 0; batch < 4; batch += 1) {
      const ops = Array.from({ length: 1000 }, (_, at) => set(`${batch}-${1000 + at}`, 'v'));
      await client.write(leader, ops);
    }
    const order = jest.spyOn(leader.replica.store, 'order');
    const responses: string[] = [];
    client.sendRead(leader, [scan], () => responses.push('scan'));
    client.sendRead(leader, ['0-1000'], () => responses.push('get'));
    const { results } = await client.read(leader, [scan]);
    expect(responses).toEqual(['get', 'scan']);
    expect(order.mock.calls.length).toBeGreaterThan(4);
    expect(keysIn(results[0])[0]).toBe('0-1000');
  });

  it.each([
    ['scan', scan, decodeScanPage, { keys: [] }],
    ['count', opFor.count('', {}), decodeCountPage, { count: 0 }],
    ['clear', opFor.clear(''), decodeScanPage, { keys: [] }],
  ])(
    'returns an empty %s page and a cursor while the index is built',
    async (_, op, decode, empty) => {
      const { client, leader, sim } = await ready();
      await client.write(leader, [set('\0', 'the lowest key')]);
      const { engine } = leader.replica.store;
      const complete = jest.spyOn(engine.order, 'complete').mockImplementation(() => {
        sim.time.nowMs += 1;
      });
      const page = decode((await client.read(leader, [op])).results[0].value);
      expect(page).toMatchObject(empty);
      complete.mockRestore();
      const rest = opFor.scan('', { start: Buffer.from(page.cursor).toString() });
      expect(keysIn((await client.read(leader, [rest])).results[0])).toEqual(['\0']);
    },
  );

  it('returns a consistent result even while keys expire continuously', async () => {
    const { client, leader, sim } = await ready();
    const ops = Array.from({ length: 1000 }, (_, at) => set(`${1000 + at}`, 'v', 101 + at));
    await client.write(leader, ops);
    const writtenMs = sim.time.nowMs;
    await sim.time.run(300);
    const { results } = await client.read(leader, [scan]);
    const keys = keysIn(results[0]);
    // The first 200 keys expired before the scan. The scan must finish quickly, although more keep
    // expiring.
    expect(keys[0]! >= '1200').toBe(true);
    expect(sim.time.nowMs - writtenMs).toBeLessThan(400);
    expect(keys).toEqual(ops.map(({ key }) => key).slice(-keys.length));
  });

  it('is limited to a few per batch; the rest get RETRY', async () => {
    const { client, leader } = await ready();
    await client.write(leader, [set('a', '1')]);
    const { results } = await client.read(
      leader,
      Array.from({ length: 6 }, () => scan),
    );
    const codes = results.map(({ code }) => code);
    expect(codes).toEqual([...Array<Code>(4).fill(Code.UNSPECIFIED), Code.RETRY, Code.RETRY]);
  });

  it('with a malformed range is rejected without failing the batch', async () => {
    const { client, leader } = await ready();
    const broken = { ...scan, value: Uint8Array.of(0x0a, 9) };
    const { results } = await client.read(leader, [broken, scan]);
    expect(results.map(({ code }) => code)).toEqual([Code.INVALID_ARGUMENT, Code.UNSPECIFIED]);
  });
});

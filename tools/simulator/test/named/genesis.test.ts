// Interrupts bootstrap at many points. Whatever happens to an initial member, at most one cluster
// may form, and the surviving members must join it. A three-node bootstrap runs once to count its
// events (messages and disk completions), then again with a fault after every 16th event. The
// faulty node rotates, and the event offset varies between test runs.
import { describe, expect, it } from '@jest/globals';
import { BootstrapRun, bootstrapSeeds } from '../support/bootstrap.js';

const FOUNDERS = [0, 1, 2];
/**
 * A fault is injected after every this many events. It is not a multiple of the node count, so that
 * every node gets faults.
 */
const STRIDE = 16;
const OFFSET = Number(process.env.TEST_SEED) % STRIDE;
const [seed = 0, otherSeed = 0] = bootstrapSeeds(2);

/** Number of events until three empty nodes have bootstrapped a cluster with a leader. */
async function eventsOfBootstrap(of: number): Promise<number> {
  const run = new BootstrapRun(of);
  await run.untilBootstrapped();
  return run.simulation.time.events;
}

/**
 * The bootstrap events after which only the first node has stored the genesis record, which defines
 * the new cluster.
 */
async function eventsOfRecordAlone(of: number): Promise<number[]> {
  const run = new BootstrapRun(of);
  const alone: number[] = [];
  const [first, ...others] = run.nodes;
  await run.until(() => {
    if (first?.isUp && others.every(({ isUp }) => !isUp)) alone.push(run.simulation.time.events);
    return others.some(({ isUp }) => isUp);
  }, 'the record at a second node');
  return alone;
}

async function afterEvents(
  of: number,
  fault: (run: BootstrapRun, member: number) => Promise<void>,
): Promise<void> {
  const events = await eventsOfBootstrap(of);
  expect(events).toBeGreaterThan(100);
  for (let event = 1 + OFFSET; event <= events; event += STRIDE) {
    const member = event % FOUNDERS.length;
    const run = new BootstrapRun(of);
    await run.untilEvent(event);
    await fault(run, member);
    const where = `event ${event}, node ${member}`;
    expect({ where, led: run.led.size }).toEqual({ where, led: 1 });
  }
}

describe('bootstrap', () => {
  it.each([
    ['keeps its unsynced pages', true, seed],
    ['loses its unsynced pages', false, otherSeed],
  ])('survives a crash of any initial member at any step that %s', async (_name, survives, of) => {
    await afterEvents(of, async (run, member) => {
      run.node(member).crash(() => survives);
      run.node(member).start();
      await run.untilBootstrapped();
      expect(run.clusterIds()).toHaveLength(1);
    });
  });

  it('continues without an absent member once the genesis record exists', async () => {
    await afterEvents(seed, async (run, member) => {
      run.node(member).crash(() => false);
      await run.pass(700);
      run.node(member).start();
      await run.untilBootstrapped();
      expect(run.clusterIds()).toHaveLength(1);
    });
  });

  it('forms at most one cluster when a member loses its disk at any step', async () => {
    await afterEvents(otherSeed, async (run, member) => {
      run.node(member).wipe();
      run.node(member).start();
      await run.pass(3_000);
    });
  });

  it('forms no second cluster from a wiped node and one surviving member', async () => {
    for (const down of FOUNDERS) {
      const wiped = (down + 1) % 3;
      const run = new BootstrapRun(seed);
      await run.untilBootstrapped();
      const before = run.clusterIds();
      run.node(down).crash(() => true);
      run.node(wiped).wipe();
      run.node(wiped).start();
      await run.pass(5_000);
      expect(run.node(wiped).isUp).toBe(false);
      const left = run.node(3 - down - wiped);
      expect(left.replica?.raft.status()).toMatchObject({ leaderId: 0 });
      expect(run.clusterIds()).toEqual(before);
      run.node(down).start();
      await run.untilBootstrapped([run.node(down), left]);
      await run.pass(5_000);
      expect(run.node(wiped).isUp).toBe(false);
      expect(run.led).toEqual(new Set(before));
    }
  });

  it('completes if the first member crashes right after writing the record', async () => {
    const alone = await eventsOfRecordAlone(seed);
    expect(alone.length).toBeGreaterThan(0);
    for (let at = OFFSET % alone.length; at < alone.length; at += STRIDE) {
      const run = new BootstrapRun(seed);
      await run.untilEvent(alone[at] ?? 0);
      const [clusterId] = run.clusterIds();
      const first = run.node(0);
      first.crash(() => false);
      await run.pass(2_000);
      first.start();
      await run.untilBootstrapped();
      expect(run.clusterIds()).toEqual([clusterId]);
    }
  });
});

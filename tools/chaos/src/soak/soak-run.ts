/** Takes a cluster through the events while the application's calls arrive at a fixed rate. */
import { join } from 'node:path';
import { grouped, say, waitUntil } from '@cashe/bench';
import { writeJson } from '../run/run-files.js';
import { ResourceCheck } from '../steady/resources.js';
import { ApplicationProcess } from './application-process.js';
import { crashingNode, type SoakEvent, type Stage, upgrade, warmUp } from './events.js';
import { describeEvent, type EventResult, tableOf, violationsOf } from './results.js';
import { type Build, initialNodes, type Setup, SoakCluster } from './soak-cluster.js';

export interface SoakOptions extends Setup {
  readonly dir: string;
  /** The built checkout whose server and SDK are tested, or undefined for this one. */
  readonly checkout: string | undefined;
  /** The built release to upgrade from, or undefined for no upgrade. */
  readonly previous: string | undefined;
  readonly libraries: string;
  readonly hasClusterPort: boolean;
  /** These repeat until `minutes` have passed, and each runs at least once. */
  readonly events: readonly SoakEvent[];
  readonly minutes: number;
  /** Calls per second, or undefined for a third of the measured capacity. */
  readonly rate: number | undefined;
}

/** `quietMs` is how long no call may fail before the next event begins. */
const fullTimes = { faultMs: 30_000, quietMs: 20_000 };
const ciTimes = { faultMs: 4_000, quietMs: 1_000 };
const connectionAgeMs = 60_000;
const recoveryWaitMsMax = 120_000;
/** With fewer samples, the trend of a leak would not be significant. */
const leakSamplesMin = 24;

export class SoakRun {
  readonly #options: SoakOptions;
  readonly #times: typeof fullTimes;
  readonly #results: EventResult[] = [];
  readonly #violations: string[] = [];

  constructor(options: SoakOptions) {
    this.#options = options;
    this.#times = options.isCi ? ciTimes : fullTimes;
  }

  /** Returns the violations. */
  async run(): Promise<readonly string[]> {
    const { dir, checkout, hasClusterPort, previous } = this.#options;
    const { faultMs } = this.#times;
    const given = this.#options.rate;
    const capacities = given === undefined ? await this.#measureCapacities() : [3 * given];
    const rate = Math.round(Math.min(...capacities) / 3);
    const spikeRate = Math.round(3 * capacities[0]!);
    say(`rate: ${grouped(rate)} calls per second, and ${grouped(spikeRate)} in a spike`);
    const build = { checkout, connectionAgeMs, hasClusterPort };
    const firstBuild = previous === undefined ? build : { checkout: previous };
    await this.#withApplication(dir, firstBuild, async (cluster, application) => {
      try {
        await this.#soak({ cluster, application, build, rate, spikeRate, faultMs });
      } catch (error) {
        const { message, cause } = error as Error;
        this.#violations.push(cause === undefined ? message : `${message}: ${cause}`);
      }
      this.#violations.push(...cluster.unexpectedExits);
    });
    say(`\n${tableOf(this.#results)}\n`);
    return this.#violations;
  }

  /**
   * Measures three nodes and then five, which serve less if they share few cores. It uses a cluster
   * of its own, because the soak's begins on the previous release.
   */
  #measureCapacities(): Promise<number[]> {
    const { dir, checkout, hasClusterPort } = this.#options;
    const build = { checkout, hasClusterPort };
    return this.#withApplication(join(dir, 'capacity'), build, async (cluster, application) => {
      const three = await application.call('measureCapacity');
      if (!this.#options.isSharded) return [three];
      await cluster.grow(build);
      const five = await application.call('measureCapacity');
      say(`capacity: ${grouped(three)} calls per second on three nodes, ${grouped(five)} on five`);
      return [three, five];
    });
  }

  #withApplication<T>(
    dir: string,
    build: Build,
    work: (cluster: SoakCluster, application: ApplicationProcess) => Promise<T>,
  ): Promise<T> {
    const { checkout, hasClusterPort, libraries, isCi } = this.#options;
    const clients = { checkout, hasClusterPort, libraries, hasLongDeadlines: isCi };
    return SoakCluster.run(dir, build, this.#options, (cluster) =>
      ApplicationProcess.run({ ...cluster.target, ...clients }, async (application) => {
        await application.call('fillCache');
        return work(cluster, application);
      }),
    );
  }

  async #soak(stage: Stage): Promise<void> {
    const { cluster, application } = stage;
    const { events, minutes, previous } = this.#options;
    const endMs = performance.now() + minutes * 60_000;
    await this.#runEvent(stage, warmUp);
    if (previous !== undefined) await this.#runEvent(stage, upgrade);

    const lasting = initialNodes.filter((node) => node !== crashingNode);
    const resources = new ResourceCheck({ nodes: lasting.map((node) => cluster.process(node)) });
    for (let step = 0; step < events.length || performance.now() < endMs; step += 1) {
      await this.#runEvent(stage, events[step % events.length] as SoakEvent);
      await this.#measure(stage, resources);
    }
    this.#checkResources(resources);

    const { writes, violations } = await application.call('audit');
    say(`counts: checked ${grouped(writes)} writes and jobs one by one`);
    this.#violations.push(...violations);
  }

  async #runEvent(stage: Stage, event: SoakEvent): Promise<void> {
    const { cluster, application } = stage;
    if (event.victim !== undefined) await cluster.makeLeader(event.victim);
    const startMs = Date.now();
    let endMs: number | undefined;
    try {
      await event.run(stage);
      endMs = Date.now();
      for (const node of initialNodes) await cluster.waitUntilReady(node);
      await this.#waitUntilQuiet(application, `"${event.title}"`);
    } finally {
      const period = await application.call('endPeriod');
      const result = { ...period, event, startMs, endMs: endMs ?? Date.now() };
      this.#results.push(result);
      writeJson(this.#options.dir, 'events.json', this.#results);
      say(describeEvent(result));
      this.#violations.push(...violationsOf(result, this.#options.isCi));
    }
  }

  /** Waits until all the calls of `quietMs` have succeeded, and all earlier ones have ended. */
  async #waitUntilQuiet(application: ApplicationProcess, after: string): Promise<void> {
    const startMs = Date.now();
    await waitUntil(`calls stop failing after ${after}`, recoveryWaitMsMax, async () => {
      const { lastFailureMs, settledUntilMs } = await application.call('progress');
      return settledUntilMs - Math.max(startMs, lastFailureMs) >= this.#times.quietMs || undefined;
    });
  }

  /**
   * The forced GC stops a majority of the nodes at once, on a busy machine for an election timeout.
   * No calls arrive meanwhile, so that the next event does not begin with their backlog.
   */
  async #measure({ application, cluster, rate }: Stage, resources: ResourceCheck): Promise<void> {
    await application.call('setRate', 0);
    const stoppedMs = Date.now();
    await waitUntil('all calls end', recoveryWaitMsMax, async () => {
      const { settledUntilMs } = await application.call('progress');
      return settledUntilMs > stoppedMs || undefined;
    });
    await resources.measure();
    for (const node of initialNodes) await cluster.waitUntilReady(node);
    await application.call('setRate', rate);
  }

  #checkResources(resources: ResourceCheck): void {
    writeJson(this.#options.dir, 'resources.json', resources.holdings);
    if (this.#results.length < leakSamplesMin) {
      say('resources: not checked, because the run is too short to show a leak');
      return;
    }
    for (const { node, resource, first, last, grew } of resources.growth()) {
      const text = `${node} ${resource}: from ${grouped(first)} to ${grouped(last)}`;
      say(`resources: ${text}`);
      if (grew) this.#violations.push(`still growing, ${text}`);
    }
  }
}

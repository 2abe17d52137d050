/**
 * A configuration run. In each round the operator edits the nodes' file, runs commands and restarts
 * nodes, all at once. A node may get an edit late, start without some of its options or without
 * a flag that hid an old value, or crash while it starts. `ConfigurationCheck` has the invariants.
 */
import { type AccessPolicy, openPolicy } from '@cashe/codec';
import type { AdminCall } from '@cashe/host';
import {
  AdmissionError,
  type ReplicatedOptions,
  StartingConfiguration,
} from '@cashe/server/simulation';
import { decodeEntry } from '@cashe/store';
import { OPERATOR } from '../clients/principals.js';
import type { SeededRandom } from '../environment/random.js';
import {
  ConfigurationCheck,
  OPTIONS,
  type Option,
  type Values,
} from '../invariants/configuration-check.js';
import { currentLeader } from '../node/members.js';
import type { SimNode } from '../node/sim-node.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import { fail, type SimulationFailure } from './failure.js';
import type { Simulation, SimulationResult } from './simulation.js';
import { FIRST_VALUE } from './swarm-configuration.js';

type Calls = Parameters<NonNullable<SimNode['configure']>>[1]['calls'];

const ROUNDS = 24;
/** With ROUNDS, this keeps an option's edits within the history that the cluster keeps. */
const EDITS_PER_OPTION_MAX = 10;
const CALL_MS = 3_000;
const STARTS_WITHIN_MS = 40_000;
/** A request of a crashed node reaches the log within this time, or never. */
const QUIET_MS = 300;
/** Starts use promises, which run only between the steps. */
const STEP_MS = 5;
const HIDDEN_CAPACITY = FIRST_VALUE - 1;
const INITIAL: Values = { entriesMax: FIRST_VALUE, defaultTtlMs: 0, access: 0 };

export async function runConfiguration(simulation: Simulation): Promise<SimulationResult> {
  await new ConfigurationRun(simulation).run();
  await simulation.verify([]);
  return simulation.result();
}

function policyOf(number: number): AccessPolicy {
  const tokens = [{ name: `${number}`, sha256: `${number}`.padStart(64, '0') }];
  return { ...openPolicy, roles: [{ name: 'app', grants: [] }], tokens };
}

/** With `hasOldFile`, the capacity is a flag that hides a value which nobody wants any more. */
function optionsOf(
  { access, ...given }: Partial<Values>,
  isPartial: boolean,
  hasOldFile: boolean,
): ReplicatedOptions {
  const flag = given.entriesMax === undefined ? [] : [{ from: 'flag', value: given.entriesMax }];
  const sources = [...flag, ...(hasOldFile ? [{ from: 'file', value: HIDDEN_CAPACITY }] : [])];
  const settings = hasOldFile ? { entriesMax: HIDDEN_CAPACITY, ...given } : given;
  const common = { settings, keyGroups: 1, layers: { 'cache.capacity': sources } };
  if (!isPartial) {
    return { ...common, access: access ? policyOf(access) : openPolicy, omittedAccess: [] };
  }
  return { ...common, access: { ...policyOf(0), tokens: [] }, omittedAccess: ['tokens'] };
}

class ConfigurationRun {
  readonly #world: Simulation;
  readonly #random: SeededRandom;
  readonly #check: ConfigurationCheck;
  /** Every version of the file, oldest first. */
  readonly #files: Values[] = [INITIAL];
  /** The version that each node has got. It never gets an older one. */
  readonly #versions: Map<SimNode, number> = new Map();
  /** The nodes whose start has not ended. */
  readonly #starting: Set<SimNode> = new Set();
  /** The nodes that have served with a flag over their old file. */
  readonly #flagged: Set<SimNode> = new Set();
  readonly #isOrderly: boolean;
  #lastValue = FIRST_VALUE;
  #appliedIndex = 0;
  /** The sum of the revisions of the settings and the policy at that index. */
  #revision: number | undefined;
  /** The number of scheduled actions. */
  #pending = 0;

  constructor(world: Simulation) {
    this.#world = world;
    this.#random = world.random.fork();
    this.#isOrderly = this.#random.chance(0.5);
    this.#check = new ConfigurationCheck(
      INITIAL,
      world.nodes.map(({ nodeId }) => nodeId),
      this.#isOrderly,
    );
  }

  async run(): Promise<void> {
    const [world, random] = [this.#world, this.#random];
    for (const node of world.nodes) this.#start(node, { entriesMax: FIRST_VALUE, defaultTtlMs: 0 });
    await this.#settle();
    const joiningRound = random.below(2 * ROUNDS);
    for (let round = 0; round < ROUNDS; round++) {
      if (round === joiningRound) await this.#join();
      const spreadMs = random.pick([0, 20, 400]);
      for (let left = 2 + random.below(5); left > 0; left--) {
        this.#after(random.between(0, spreadMs), () => this.#act());
      }
      await this.#settle();
    }
  }

  async #join(): Promise<void> {
    const node = this.#world.addNode();
    node.joinThrough = this.#world.nodes[0]?.clientAddress;
    this.#start(node, {});
    await this.#settle();
  }

  #act(): void {
    const random = this.#random;
    const [node, option] = [random.pick(this.#world.nodes), random.pick(OPTIONS)];
    const kind = random.pick(['edit', 'edit', 'command', 'restart', 'restart', 'lack', 'lack']);
    if (kind === 'command') {
      this.#command(node, option);
      return;
    }
    if (kind === 'edit') this.#edit(option);
    const [known, newest] = [this.#versions.get(node) ?? 0, this.#files.length - 1];
    const version = random.pick([known, known + random.below(newest - known + 1), newest]);
    this.#versions.set(node, version);
    const file = this.#files[version]!;
    const isLacking = (): boolean => kind === 'lack' && random.chance(0.7);
    const kept = OPTIONS.filter((one) => !isLacking() && (one !== 'access' || file.access > 0));
    const given = Object.fromEntries(kept.map((one) => [one, file[one]]));
    // On an open cluster, a policy without tokens would be an edit like any other.
    const mayBePartial = kind === 'lack' && !kept.includes('access') && this.#check.values.access;
    this.#start(node, given, Boolean(mayBePartial) && random.chance(0.3));
    if (random.chance(0.25)) this.#crashSoon(node, given);
  }

  /** Gives the option a new value, notes the cluster's, or rolls the file back. */
  #edit(option: Option): void {
    const [random, file] = [this.#random, this.#files.at(-1)!];
    const earlier = this.#files.map((one) => one[option]);
    const editCount = earlier.filter((value, at) => at > 0 && value !== earlier[at - 1]).length;
    const rollback = this.#isOrderly ? [] : [random.pick(earlier)];
    const value = random.pick([++this.#lastValue, this.#check.values[option], ...rollback]);
    const isAllowed = this.#isOrderly
      ? !earlier.includes(value) && this.#check.hasServedWith(option, file[option])
      : value > 0 && value !== file[option];
    if (!isAllowed || editCount >= EDITS_PER_OPTION_MAX) return;
    this.#files.push({ ...file, [option]: value });
  }

  /** Sets a new value, or returns to one of the file. */
  #command(node: SimulatedNode, option: Option): void {
    const [random, world] = [this.#random, this.#world];
    const value = random.pick([0, random.pick(this.#files)[option]]) || ++this.#lastValue;
    const expectedRevision = world.groups.meta.ledger.access.revision;
    const call: AdminCall =
      option === 'access'
        ? { kind: 'setAccess', policy: policyOf(value), expectedRevision }
        : { kind: 'changeSettings', changes: { [option]: value } };
    world.trace(() => `${node.nodeId} gets the command to set ${option} to ${value}`);
    node.calls?.admin(call, OPERATOR, CALL_MS, () => undefined);
  }

  /** Often strikes just after the start's entry, before the node has stored its options. */
  #crashSoon(node: SimNode, given: Partial<Values>): void {
    const alive = node.alive();
    this.#after(this.#random.between(0, this.#random.pick([30, 100, 500])), () => {
      if (alive()) this.#start(node, given);
    });
  }

  #start(node: SimNode, given: Partial<Values>, isPartial = false): void {
    const [check, world] = [this.#check, this.#world];
    if (node.isRunning) node.crash(() => this.#random.chance(0.5));
    const text = `${JSON.stringify(given)}${isPartial ? ' and a policy without tokens' : ''}`;
    world.trace(() => `${node.nodeId} starts with ${text}`);
    const start = check.begin(node.nodeId, given, isPartial);
    const hasOldFile = given.entriesMax !== undefined || this.#flagged.has(node);
    const options = { ...optionsOf(given, isPartial, hasOldFile), id: node.nodeId };
    this.#starting.add(node);
    node.configure = (context, ports) => {
      const alive = node.alive();
      const ended = (error?: unknown): void => {
        if (!alive()) return;
        if (error === undefined) {
          check.served(start);
          if (hasOldFile) this.#flagged.add(node);
          this.#starting.delete(node);
          return;
        }
        if (!(error instanceof AdmissionError)) throw error;
        world.trace(() => `${node.nodeId} stops: ${error.message}`);
        check.stopped(start, error.message);
        // The advice of both errors allows a start without the policy.
        const { access: _, ...settings } = given;
        this.#start(node, settings);
      };
      const apply = async (): Promise<void> => {
        const configuration = new StartingConfiguration(
          { ...context, options },
          { ...ports, calls: this.#racing(ports.calls) },
        );
        await configuration.recordIfSettled();
        await configuration.apply();
      };
      void apply()
        .then(() => ended(), ended)
        .catch((error: SimulationFailure) => world.fail(error));
    };
    node.afterApply = (group, entry, store) => {
      if (group !== 0 || entry.index <= this.#appliedIndex) return;
      this.#appliedIndex = entry.index;
      const { entriesMax, defaultTtlMs } = store.settings();
      const values = {
        entriesMax,
        defaultTtlMs,
        access: Number(store.access().tokens[0]?.name ?? 0),
      };
      const revision = store.settingsRevision() + store.accessRevision();
      const previous = this.#revision ?? revision;
      this.#revision = revision;
      if (revision === previous) return;
      const { control } = decodeEntry(entry.data).header;
      if (control?.kind === 'setAccess') check.policyWasSet();
      check.applied(values, control?.kind === 'changeSettings' && control.declares !== undefined);
    };
    node.start();
  }

  /** Sometimes sends a command just before a start's request, so that it overtakes the edit. */
  #racing(calls: Calls): Calls {
    return {
      hold: calls.hold,
      serving: () => calls.serving(),
      groupsWith: (...all) => calls.groupsWith(...all),
      admin: (...all) => {
        const leader = currentLeader(this.#world.nodes);
        if (leader && this.#random.chance(0.05)) this.#command(leader, this.#random.pick(OPTIONS));
        calls.admin(...all);
      },
    };
  }

  #after(ms: number, run: () => void): void {
    this.#pending += 1;
    this.#world.time.after(ms, () => {
      this.#pending -= 1;
      run();
    });
  }

  async #settle(): Promise<void> {
    const { nodes, time } = this.#world;
    const endMs = time.nowMs + STARTS_WITHIN_MS;
    const isQuiet = (): boolean =>
      this.#pending + this.#starting.size === 0 &&
      nodes.every(({ calls }) => calls?.serving()) &&
      currentLeader(nodes) !== undefined;
    while (!isQuiet()) {
      const late = [...this.#starting].map(({ nodeId }) => nodeId);
      if (time.nowMs > endMs) fail(`the starts of [${late}] do not end, or a node does not serve`);
      await this.#world.pass(STEP_MS);
      await new Promise((resolve) => setImmediate(resolve));
    }
    await this.#world.pass(QUIET_MS);
    this.#check.settled();
  }
}

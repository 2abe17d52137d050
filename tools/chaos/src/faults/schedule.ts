/** Generates the fault schedule deterministically from the seed. */
import { SeededRandom } from '@cashe/simulator';

export const faultKinds = [
  'killAny',
  'killLeader',
  'killMajority',
  'killAll',
  'pauseAny',
  'pauseLeader',
  'pauseMajority',
  'halves',
  'isolateLeader',
  'wakeIsolatedLeader',
  'bridge',
  'oneWay',
  'slowLinks',
  'cutClients',
  'rollingRestart',
  'transfer',
  'transferToKilled',
  'transferToPaused',
  'transferToCutOff',
] as const;
type FaultKind = (typeof faultKinds)[number];

/** Faults that stay active until undone, and can therefore be combined. */
const lasting: readonly FaultKind[] = faultKinds.filter(
  (kind) => kind !== 'rollingRestart' && !kind.startsWith('transfer'),
);

export interface Fault {
  readonly kind: FaultKind;
  /** The target node, or the first node for faults that affect several. */
  readonly node: number;
  /**
   * How a partition works: `refuse` closes and refuses connections, and `hold` silently buffers
   * their traffic.
   */
  readonly style: 'refuse' | 'hold';
  /** For a one-way partition: true blocks traffic from the node, false blocks traffic to it. */
  readonly isOutward: boolean;
  readonly delayMs: number;
}

/** Faults that start in sequence and are healed together, followed by `restMs` without faults. */
export interface Step {
  readonly faults: readonly Fault[];
  readonly lastsMs: number;
  readonly restMs: number;
}

export interface ScheduleOptions {
  readonly seed: number;
  readonly nodes: number;
  /**
   * Minimum length of the schedule. It grows by whole rounds until it fills this time. A round runs
   * every fault kind once, in random order.
   */
  readonly totalMs: number;
  readonly lastsMsMin: number;
  readonly lastsMsMax: number;
  readonly restMsMax: number;
}

const delayMsMin = 10;
const delayMsMax = 150;
/** Probability that a fault gets a second, simultaneous one, once every kind has run alone. */
const doubleShare = 0.3;

/**
 * Builds the schedule. The first round runs each fault kind alone, so that even the shortest run
 * covers them all.
 */
export function makeSchedule(options: ScheduleOptions): Step[] {
  const random = new SeededRandom(options.seed);
  const steps: Step[] = [];
  for (let plannedMs = 0; plannedMs < options.totalMs; ) {
    const isFirst = steps.length === 0;
    for (const kind of shuffled(faultKinds, random)) {
      const second = lasting.includes(kind) && random.chance(doubleShare) && !isFirst;
      const kinds = second ? [kind, random.pick(lasting)] : [kind];
      const step = {
        faults: kinds.map((one) => makeFault(one, options, random)),
        lastsMs: Math.round(random.between(options.lastsMsMin, options.lastsMsMax)),
        restMs: Math.round(random.between(0, options.restMsMax)),
      };
      plannedMs += step.lastsMs + step.restMs;
      steps.push(step);
    }
  }
  return steps;
}

/** The step's name in reports. */
export function nameOf({ faults }: Step): string {
  return faults.map(({ kind }) => kind).join('+');
}

function makeFault(kind: FaultKind, { nodes }: ScheduleOptions, random: SeededRandom): Fault {
  return {
    kind,
    node: random.below(nodes),
    style: random.chance(0.5) ? 'refuse' : 'hold',
    isOutward: random.chance(0.5),
    delayMs: Math.round(random.between(delayMsMin, delayMsMax)),
  };
}

function shuffled<T>(items: readonly T[], random: SeededRandom): T[] {
  const left = [...items];
  return items.map(() => {
    const [item] = left.splice(random.below(left.length), 1);
    if (item === undefined) throw new Error('nothing left to draw');
    return item;
  });
}

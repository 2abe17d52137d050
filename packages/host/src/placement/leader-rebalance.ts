/**
 * Leaders are spread over the nodes that vote (R46): whoever leads most hands a group over to a
 * voter that leads less by more than that group, in slots where groups were split. Each step lowers
 * the sum of the squares, so this ends. A cluster of one group never moves its leader, unless its
 * node is cordoned.
 */
import { evensOut } from './placement-view.js';

interface LedGroup {
  readonly group: number;
  /** undefined: all groups count the same. */
  readonly slots?: number | undefined;
  /** Where its leader is; undefined: none is known. */
  readonly nodeUid: string | undefined;
  /** Nodes that could take over now; none unless this node leads. */
  readonly able: readonly string[];
}

interface LeaderMove {
  readonly group: number;
  readonly to: string;
}

/** In looks. A node with a slow disk, say, does not take over however often it is asked. */
const DECLINED_LOOKS = 30;
/** A cordoned node asks again sooner: it should not lead at all. */
const CORDONED_LOOKS = 5;

/**
 * Nodes that did not take over what this node handed them. They are left alone for a while, since
 * writes wait for a moment whenever one is asked.
 */
export class Declined {
  /** How many more looks each is left alone. */
  readonly #looks: Map<string, number> = new Map();
  #last: LeaderMove | undefined;

  /** With every look; `leads` tells whether this node still leads a group. */
  look(leads: (group: number) => boolean): void {
    for (const [node, looks] of this.#looks) {
      if (looks > 1) this.#looks.set(node, looks - 1);
      else this.#looks.delete(node);
    }
    if (this.#last !== undefined && leads(this.#last.group)) {
      this.#looks.set(this.#last.to, DECLINED_LOOKS);
    }
    this.#last = undefined;
  }

  asked(move: LeaderMove): void {
    this.#last = move;
  }

  /** Whether the node is left alone for now, by one that is cordoned or not. */
  has(node: string, isCordoned: boolean): boolean {
    const since = DECLINED_LOOKS - (this.#looks.get(node) ?? 0);
    return since < (isCordoned ? CORDONED_LOOKS : DECLINED_LOOKS);
  }
}

/**
 * What this node should hand over; undefined while a group has no leader, or nothing is uneven. A
 * node that is cordoned hands over all it can, whatever the others have.
 */
export function nextLeaderMove(
  groups: readonly LedGroup[],
  isCordoned: boolean = false,
): LeaderMove | undefined {
  if (!isCordoned && groups.some(({ nodeUid }) => nodeUid === undefined)) return undefined;
  const own = (node: string | undefined): readonly LedGroup[] => {
    return groups.filter(({ nodeUid }) => nodeUid === node);
  };
  const led = (node: string | undefined): number => {
    return own(node).reduce((sum, { slots = 1 }) => sum + slots, 0);
  };
  const most = Math.max(...groups.map(({ nodeUid }) => led(nodeUid)));
  // Who leads most slots may have them in one group, and must not keep the others waiting then.
  const mostGroups = Math.max(...groups.map(({ nodeUid }) => own(nodeUid).length));
  let best: LeaderMove | undefined;
  for (const { group, nodeUid, able, slots = 1 } of groups) {
    const here = led(nodeUid);
    if (!isCordoned && here < most && own(nodeUid).length < mostGroups) continue;
    for (const to of able) {
      const isUneven = isCordoned || evensOut(here - led(to), slots);
      if (isUneven && (best === undefined || led(to) < led(best.to))) best = { group, to };
    }
  }
  return best;
}

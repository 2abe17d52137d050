/**
 * Every bound that callers share is also somebody's share of it (R35). What each caller holds is
 * charged here before it grows: to who it is, and there to the connection it came on. Anonymous
 * callers are told apart by their network address.
 *
 * The rule is that of dynamic thresholds (Choudhury and Hahne, 1998): a caller may hold up to
 * FAVOUR times what is still free, and each of its connections as much as the caller has left of
 * that. So whoever is alone may use four fifths, several who want everything get equal parts, and
 * there is always room for somebody who holds little: the one who holds most is refused first, and
 * nothing that was granted is taken away. A caller that has its share may still give each of its
 * connections a small part of what is free: who wants little is served beside greedy ones of the
 * same address.
 */
import type { Origin } from '@cashe/codec';
import { type SharedLimit, sharedLimits } from './shared-limits.js';

const FAVOUR = 8;

/** Who calls when neither a certificate nor a token says so. */
export const ANONYMOUS = 'anonymous';

interface Caller {
  amount: number;
  readonly connections: Map<string, number>;
}

export class Quotas {
  readonly #bound: SharedLimit;
  readonly #max: () => number;
  readonly #callers = new Map<string, Caller>();
  #total = 0;

  /** `max` is asked each time: it may change while the node runs. */
  constructor(bound: SharedLimit, max: () => number) {
    this.#bound = bound;
    this.#max = max;
  }

  /** What somebody is told who may not have more now. */
  get refusal(): string {
    return `at most ${this.#max()} ${sharedLimits[this.#bound]}, and your share is in use`;
  }

  /** What all callers hold. */
  get total(): number {
    return this.#total;
  }

  /**
   * Charges the amount; false when it would be more than a share, and then nothing was charged. Who
   * holds nothing may exceed a share by this once, and even the bound: else what is large would
   * never pass where little is allowed. `beside`: what may be the caller's, too.
   */
  take(origin: Origin, amount: number, beside = 0): boolean {
    const name = callerName(origin);
    const caller = this.#callers.get(name);
    const free = this.#max() - this.#total;
    if (free <= 0) return false;
    if (caller !== undefined || beside > 0) {
      const grown = (caller?.connections.get(origin.address) ?? 0) + amount;
      const held = (caller?.amount ?? 0) + beside;
      if (!mayGrow(grown, held, free - amount, caller?.connections.size ?? 0)) return false;
    }
    this.#charge(name, caller, origin.address, amount);
    return true;
  }

  /** Charges what is there already, whatever the bound. */
  add(origin: Origin, amount: number): void {
    const name = callerName(origin);
    this.#charge(name, this.#callers.get(name), origin.address, amount);
  }

  /** What the caller holds, over its connections. */
  heldBy(origin: Origin): number {
    return this.#callers.get(callerName(origin))?.amount ?? 0;
  }

  /** Gives back what was charged before. */
  give(origin: Origin, amount: number): void {
    const name = callerName(origin);
    const caller = this.#callers.get(name);
    if (caller === undefined) return;
    const left = (caller.connections.get(origin.address) ?? 0) - amount;
    if (left > 0) caller.connections.set(origin.address, left);
    else caller.connections.delete(origin.address);
    this.#total -= amount;
    caller.amount -= amount;
    if (caller.connections.size === 0) this.#callers.delete(name);
  }

  #charge(name: string, known: Caller | undefined, address: string, amount: number): void {
    const caller = known ?? { amount: 0, connections: new Map<string, number>() };
    if (known === undefined) this.#callers.set(name, caller);
    caller.connections.set(address, (caller.connections.get(address) ?? 0) + amount);
    caller.amount += amount;
    this.#total += amount;
  }
}

/** `grown`: what the connection would hold; `held`: its caller now; `free`: left for all then. */
function mayGrow(grown: number, held: number, free: number, connections: number): boolean {
  if (free < 0) return false;
  // One more than is free: a bound of a few can be used up.
  return grown <= FAVOUR * (free + 1) - held || grown <= free / (FAVOUR * (connections + 1));
}

/** The principal; of anonymous callers the network address. */
export function callerName({ principal, address, network }: Origin): string {
  return principal === ANONYMOUS ? (network ?? networkOf(address)) : principal;
}

/**
 * Tells once who is charged for what comes from there: a call is charged many times. `via`: the
 * node that forwarded it, whose own session all its anonymous unary calls share.
 */
export function originAt(principal: string, address: string, via?: string): Origin {
  const origin = via === undefined ? { principal, address } : { principal, address, via };
  if (principal !== ANONYMOUS) return origin;
  return { ...origin, network: address === '' ? (via ?? '') : networkOf(address) };
}

const IPV6_GROUPS = 8;
const MAPPED = '::ffff:';

/** The address without its port; of IPv6 the 64 bits that one site has for itself. */
function networkOf(address: string): string {
  const host = address.slice(0, address.lastIndexOf(':')).replace(/^\[|\]$/g, '');
  if (!host.includes(':')) return host;
  if (host.startsWith(MAPPED)) return host.slice(MAPPED.length);
  const [head = [], tail = []] = host.split('::').map((part) => part.split(':').filter(Boolean));
  const zeros = new Array<string>(Math.max(0, IPV6_GROUPS - head.length - tail.length)).fill('0');
  return [...head, ...zeros, ...tail].slice(0, IPV6_GROUPS / 2).join(':');
}

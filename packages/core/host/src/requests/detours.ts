/**
 * Forwards calls to a group's leader, through a third node while the direct link is broken. A
 * detour is used only after a probe has come back over it, so a node that is cut off from all
 * others still rejects calls at once. See docs/internals/requests.md#broken-links.
 *
 * One relay is enough, because every node has a replica of the meta group, which the coordinator
 * leads. So a shard's leader that reaches a majority of its voters reaches some node that the
 * coordinator reaches too.
 */
import type { ReplicaId } from '@cashe/raft';
import type {
  ForwardedCall,
  ForwardedResponse,
  Logger,
  ReplicaAddress,
  Transport,
} from '../ports.js';
import { isFromLeader, leaderProbe } from './leader-calls.js';

type Done = (response: ForwardedResponse | undefined) => void;

interface DetourPorts {
  readonly transport: Pick<Transport, 'forward' | 'isConnected'>;
  readonly log: Logger;
  /** The meta group replicas on all other nodes. */
  others(): readonly ReplicaId[];
  /** Whether this node leads the group, or is connected to a leader that it has heard recently. */
  reachesLeader(group: number): boolean;
}

interface Route {
  /** The calls in flight, and the node that relays each. The transport limits their number. */
  readonly calls: Map<Done, ReplicaId | undefined>;
  /** The node that has passed on a probe. */
  relay: ReplicaId | undefined;
  /** The steps since the last call, since the leader was reached, and since a probe came back. */
  idleSteps: number;
  brokenSteps: number;
  unconfirmedSteps: number;
}

/** The interval of `step`, and so of a group's probes. */
export const DETOUR_STEP_MS = 100;
/** Most elections end within this many steps, and need no probe. */
const BROKEN_STEPS_MIN = 2;
const UNCONFIRMED_STEPS_MAX = 10;
/** A group that this node has not called for so long is no longer probed. */
const IDLE_STEPS_MAX = 600;

export class Detours {
  readonly #ports: DetourPorts;
  readonly #routes = new Map<number, Route>();

  constructor(ports: DetourPorts) {
    this.#ports = ports;
  }

  /** Notes that the group is in use, and returns whether its calls take a detour. */
  isTaken(group: number): boolean {
    return this.#use(group).relay !== undefined;
  }

  /** Without a detour, the call goes to `leader`. */
  forward(
    group: number,
    leader: ReplicaAddress | undefined,
    call: ForwardedCall,
    done: Done,
  ): void {
    const { calls, relay } = this.#use(group);
    const end: Done = (response) => {
      if (calls.delete(end)) done(response);
    };
    calls.set(end, relay);
    if (relay !== undefined) this.#sendThrough(relay, call, end);
    else if (leader !== undefined) this.#ports.transport.forward(leader, call, end);
    else end(undefined);
  }

  step(): void {
    for (const [group, route] of this.#routes) {
      if (route.calls.size === 0 && ++route.idleSteps > IDLE_STEPS_MAX) this.#routes.delete(group);
      else if (this.#ports.reachesLeader(group)) {
        route.relay = undefined;
        route.brokenSteps = 0;
      } else if (++route.brokenSteps > BROKEN_STEPS_MIN) this.#probe(group, route);
    }
  }

  #use(group: number): Route {
    let route = this.#routes.get(group);
    if (route === undefined) {
      const steps = { idleSteps: 0, brokenSteps: 0, unconfirmedSteps: 0 };
      route = { calls: new Map(), relay: undefined, ...steps };
      this.#routes.set(group, route);
    }
    route.idleSteps = 0;
    return route;
  }

  /** Probes the detour in use, or else the connected nodes in turn. */
  #probe(group: number, route: Route): void {
    const { log, others, reachesLeader, transport } = this.#ports;
    if (++route.unconfirmedSteps > UNCONFIRMED_STEPS_MAX) route.relay = undefined;
    const connected = others().filter((replicaId) =>
      transport.isConnected({ group: 0, replicaId }),
    );
    const relay = route.relay ?? connected[route.brokenSteps % connected.length];
    if (relay === undefined) return;
    this.#sendThrough(relay, leaderProbe(group), (response) => {
      if (!isFromLeader(response) || reachesLeader(group)) return;
      if (route.relay === undefined) {
        log.warn("no direct link to a shard's leader: another node relays the calls", { group });
        route.relay = relay;
        // The calls on the broken path would hang until its connection times out.
        for (const [end, taken] of [...route.calls]) if (taken !== relay) end(undefined);
      }
      if (route.relay === relay) route.unconfirmedSteps = 0;
    });
  }

  #sendThrough(replicaId: ReplicaId, call: ForwardedCall, done: Done): void {
    const origin = { ...call.origin, needsRelay: true };
    this.#ports.transport.forward({ group: 0, replicaId }, { ...call, origin }, done);
  }
}

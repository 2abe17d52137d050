/**
 * A simulated Session stream between a client and a node. Like TCP, it delivers in order and at
 * most once, and a crash or partition breaks it permanently. The server side is production code.
 */

import { Code, Consistency, type SessionRequest, type SessionResponse } from '@cashe/codec';
import type { Connector, Link, LinkFailure, LinkHandler } from '@cashe/engine';
import { defaultSessionLimits, type SessionSink, SessionStream } from '@cashe/server/simulation';
import { StaleCheck } from '../invariants/stale-check.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import { SimulationFailure } from '../run/failure.js';
import type { World } from '../run/world.js';
import { principalOf } from './principals.js';

/** Longest time that either side takes to notice a broken connection. */
const NOTICE_MS_MAX = 1_500;

export function simConnector(world: World, clientName: string): Connector {
  return {
    connect: (endpoint, handler) => {
      const node = world.nodes.find(({ nodeId }) => `${nodeId}:3000` === endpoint);
      return new SessionLink(world, clientName, node, handler);
    },
  };
}

type Side = 'client' | 'server';

class SessionLink implements Link {
  readonly writable = true;
  readonly #world: World;
  readonly #name: string;
  readonly #node: SimulatedNode | undefined;
  readonly #handler: LinkHandler;
  readonly #alive: () => boolean;
  /** Arrival time of the last message in each direction, used to preserve order. */
  readonly #arrival: Record<Side, number> = { client: 0, server: 0 };
  readonly #stale: StaleCheck;
  readonly #fresh: FreshCheck;
  #stream: SessionStream | undefined;
  #unsubscribe: (() => void) | undefined;
  #isBroken = false;
  #isClosedHere = false;

  constructor(world: World, name: string, node: SimulatedNode | undefined, handler: LinkHandler) {
    this.#world = world;
    this.#name = name;
    this.#node = node;
    this.#handler = handler;
    this.#alive = node?.alive() ?? (() => false);
    this.#stale = new StaleCheck(world, node);
    this.#fresh = new FreshCheck(world);
    node?.onceEnded(() => this.#break(0));
    if (node?.isUp !== true) this.#break(world.network.latencyMs());
  }

  send(request: SessionRequest): void {
    const { random, swarm } = this.#world;
    this.#fresh.onRequest(request);
    this.#carry('server', () => this.#receive(request));
    // Sometimes break the connection but still deliver this request late, possibly after the client
    // has given up.
    if (request.kind !== 'hello' && random.chance(swarm.cutAfterSend)) this.#cutAfterSend(request);
  }

  watchTopology(): void {
    this.#carry('server', () => {
      const { calls } = this.#node ?? {};
      if (calls === undefined) return;
      const publish = (): void => {
        const { leaders: known, ...topology } = calls.topology();
        const leaders = known.map(({ group, nodeId, term }) => {
          return { group, term, nodeId: nodeId === '' ? undefined : nodeId };
        });
        this.#carry('client', () => this.#handler.onTopology({ ...topology, leaders }));
      };
      this.#unsubscribe ??= calls.onTopology(publish);
      publish();
    });
  }

  close(): void {
    this.#isClosedHere = true;
    this.#carry('server', () => this.#endServer());
  }

  /** Breaks the stream for the client, but still delivers `request` to the node after a delay. */
  #cutAfterSend(request: SessionRequest): void {
    const { random, swarm, time } = this.#world;
    const lateMs = this.#world.network.latencyMs() + random.between(0, swarm.cutDelayMsMax);
    // The server must receive the request before it sees the stream close.
    this.#break(random.between(0, NOTICE_MS_MAX), lateMs);
    const node = this.#node;
    if (node === undefined) return;
    time.after(lateMs, () => {
      node.enter(() => this.#alive() && this.#receive(request));
    });
  }

  #receive(request: SessionRequest): void {
    const node = this.#node;
    const calls = node?.calls;
    if (node === undefined || calls === undefined) return;
    const sink: SessionSink = {
      // The simulated connection applies no backpressure.
      bufferedBytes: 0,
      send: (response) => this.#respond(response),
      end: (failure) => this.#endClient(failure),
      reset: (failure) => this.#endClient(failure),
    };
    this.#stale.onRequest(request);
    this.#stream ??= new SessionStream({
      calls,
      origin: { principal: principalOf(this.#name), address: this.#name },
      limits: defaultSessionLimits,
      load: node.load,
      scheduler: node.clientScheduler(),
      sink,
      onClosed: () => this.#unsubscribe?.(),
    });
    this.#stream.receive(request);
  }

  #respond(response: SessionResponse): void {
    this.#stale.onResponse(response);
    this.#fresh.onResponse(response);
    this.#carry('client', () => this.#handler.onMessage(response));
  }

  #endClient(failure: { readonly message: string } | undefined): void {
    const message = failure?.message ?? 'the stream ended';
    this.#carry('client', () => this.#closed({ code: 'UNAVAILABLE', message }));
  }

  #endServer(): void {
    this.#stream?.closed();
    this.#unsubscribe?.();
  }

  /** Runs `run` on the other side after the network latency, unless the connection breaks first. */
  #carry(to: Side, run: () => void): void {
    const node = this.#node;
    if (this.#isBroken || node === undefined) return;
    const { network, time, random } = this.#world;
    const [from, into] = to === 'server' ? [this.#name, node.nodeId] : [node.nodeId, this.#name];
    if (network.isCut(from, into)) {
      this.#break(random.between(0, NOTICE_MS_MAX));
      return;
    }
    const atMs = Math.max(this.#arrival[to], time.nowMs + network.latencyMs());
    this.#arrival[to] = atMs;
    time.after(atMs - time.nowMs, () => {
      if (this.#isBroken || !this.#alive()) return;
      if (to === 'server') node.enter(() => this.#alive() && run());
      else if (!this.#isClosedHere) run();
    });
  }

  /** Stops all delivery. Each side notices after its own delay. */
  #break(noticeMs: number, serverNoticeMs: number = noticeMs): void {
    if (this.#isBroken) return;
    this.#isBroken = true;
    const { time } = this.#world;
    time.after(noticeMs + this.#world.network.latencyMs(), () => {
      this.#closed({ code: 'UNAVAILABLE', message: 'the connection broke' });
    });
    time.after(serverNoticeMs, () => {
      this.#node?.enter(() => this.#alive() && this.#endServer());
    });
  }

  #closed(failure: LinkFailure): void {
    if (this.#isClosedHere) return;
    this.#isClosedHere = true;
    this.#handler.onClosed(failure);
  }
}

/**
 * Checks that a linearizable read is served at or above the highest revision that any replica had
 * applied when the read was sent. This catches stale reads even if the value is unchanged.
 */
class FreshCheck {
  readonly #world: World;
  /**
   * The shard's revision at the time each pending read was sent, by request id (`transmission`).
   */
  readonly #pending: Map<number, number> = new Map();

  constructor(world: World) {
    this.#world = world;
  }

  onRequest(request: SessionRequest): void {
    if (request.kind !== 'read' || request.consistency === Consistency.STALE) return;
    // The response to a lease request has no revision.
    const watched = request.isLease ? undefined : this.#world.groups.at(request.group);
    if (watched !== undefined) {
      this.#pending.set(request.transmission, watched.ledger.counts().revision);
    }
  }

  onResponse(response: SessionResponse): void {
    if (response.kind !== 'read') return;
    const { transmission, revision, code } = response;
    const known = this.#pending.get(transmission);
    this.#pending.delete(transmission);
    if (known === undefined || code !== Code.OK || revision >= known) return;
    // The client decides on an unconfirmed response, and `checkCall` checks what it returns.
    if (response.unconfirmed !== undefined) {
      this.#world.groups.staleResponses += 1;
      return;
    }
    const text = `a read was served at revision ${revision}, but was sent after revision ${known}`;
    this.#world.fail(new SimulationFailure('safety', text));
  }
}

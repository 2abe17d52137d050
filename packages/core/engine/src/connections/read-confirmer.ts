/**
 * Chooses the followers that confirm a leader's reads, and asks them for their terms. See
 * docs/internals/consensus.md#confirming-a-read-in-parallel.
 *
 * The choice is based on surveys, which ask each node for the terms of all its replicas and time
 * its response. A survey never confirms a read. When a read stays unconfirmed, the surveys are
 * discarded, and leaders confirm all reads until the next survey.
 *
 * The client chooses the followers that respond first to a survey, which it repeats every 10 s and
 * after an unconfirmed read. So a follower that hangs delays reads once, and one that the client
 * cannot reach delays none.
 */
import {
  isLeadershipConfirmed,
  type ServerHello,
  type TermReport,
  type TermsResponse,
} from '@cashe/codec';
import type { Ports } from '../ports.js';
import type { NodeLink } from './node-link.js';
import type { ReentrancyGuard } from './reentrancy-guard.js';
import { FOLLOWER_LAG_MS, TermRound } from './term-round.js';

const SURVEY_MS = 10_000;
/** While some reads have no followers to ask, the survey interval doubles within these limits. */
const RETRY_MS_MIN = 50;
const RETRY_MS_MAX = 1_000;
/** A node with this many open requests gets no more. */
const OPEN_REQUESTS_MAX = 1_024;

/** One connection to a node. A new connection to the same address may lead to another node. */
class Peer {
  readonly link: NodeLink;
  readonly hello: ServerHello;
  /** The requests that await a response, by transmission. A survey has no round. */
  readonly open = new Map<number, TermRound | undefined>();
  /** The groups whose terms are requested from this node at the end of the flush. */
  groups: number[] = [];
  surveyedMs = Number.NEGATIVE_INFINITY;
  surveyed: readonly TermReport[] = [];
  latencyMs = 0;

  constructor(link: NodeLink, hello: ServerHello) {
    this.link = link;
    this.hello = hello;
  }

  get isUsable(): boolean {
    return this.link.hello === this.hello && this.open.size < OPEN_REQUESTS_MAX;
  }
}

interface Choice {
  readonly leader: NodeLink;
  /** Undefined if too few followers can confirm. */
  readonly followers: readonly Peer[] | undefined;
}

interface ConfirmerContext {
  readonly ports: Ports;
  readonly reentrancyGuard: ReentrancyGuard;
  ready(): readonly NodeLink[];
}

export class ReadConfirmer {
  readonly #context: ConfirmerContext;
  readonly #roundContext: ConstructorParameters<typeof TermRound>[0];
  readonly #peers = new WeakMap<ServerHello, Peer>();
  readonly #choices = new Map<number, Choice>();
  /** The round of the current flush, and the nodes that it will ask. */
  #round: TermRound | undefined;
  #asked: Peer[] = [];
  /**
   * The survey interval that the current flush's reads need, or Infinity if they need no survey.
   */
  #surveyMs = Infinity;
  #retryMs = RETRY_MS_MAX;
  #surveyedMs = Number.NEGATIVE_INFINITY;
  #lastTransmission = 0;

  constructor(context: ConfirmerContext) {
    this.#context = context;
    const { clock, scheduler } = context.ports;
    const { reentrancyGuard } = context;
    const onUnconfirmed = (): void => this.#discardSurveys();
    this.#roundContext = { clock, scheduler, reentrancyGuard, onUnconfirmed };
  }

  /**
   * Adds a batch for `leader` to the round that `send` will start. Returns undefined if the node
   * must confirm the batch itself.
   */
  join(group: number, leader: NodeLink): TermRound | undefined {
    if (this.#context.ready().length < 2) return undefined;
    const followers = this.#followersOf(group, leader);
    this.#surveyMs = Math.min(this.#surveyMs, followers ? SURVEY_MS : this.#retryMs);
    if (followers === undefined) return undefined;
    for (const peer of followers) {
      if (peer.groups.length === 0) this.#asked.push(peer);
      if (!peer.groups.includes(group)) peer.groups.push(group);
    }
    this.#round ??= new TermRound(this.#roundContext);
    return this.#round;
  }

  /** Ends a flush. Each node gets one request, for all the shards that need it. */
  send(nowMs: number): void {
    if (this.#surveyMs === Infinity) return;
    for (const peer of this.#asked) {
      this.#round?.requested(nowMs);
      this.#request(peer, peer.groups, this.#round);
      peer.groups = [];
    }
    this.#asked = [];
    this.#round = undefined;
    for (const link of this.#context.ready()) this.#survey(this.#peerOf(link), nowMs);
    if (this.#surveyedMs === nowMs) this.#retryMs = Math.min(2 * this.#retryMs, RETRY_MS_MAX);
    this.#surveyMs = Infinity;
  }

  onResponse(link: NodeLink, { reports, transmission }: TermsResponse): void {
    const peer = this.#peerOf(link);
    const round = peer?.open.get(transmission);
    if (!peer?.open.delete(transmission)) return;
    if (round !== undefined) {
      round.received(reports);
      return;
    }
    peer.surveyed = reports;
    peer.latencyMs = this.#context.ports.clock.nowMs() - peer.surveyedMs;
    this.#choices.clear();
  }

  /** Surveys the node if that is due, unless its previous survey still awaits a response. */
  #survey(peer: Peer | undefined, nowMs: number): void {
    if (peer === undefined || nowMs - peer.surveyedMs < this.#surveyMs) return;
    for (const round of peer.open.values()) if (round === undefined) return;
    peer.surveyedMs = nowMs;
    this.#surveyedMs = nowMs;
    this.#request(peer, [], undefined);
  }

  #request(peer: Peer, groups: readonly number[], round: TermRound | undefined): void {
    const transmission = ++this.#lastTransmission;
    peer.open.set(transmission, round);
    peer.link.requestTerms({ kind: 'terms', transmission, groups });
  }

  /** Resets the survey interval too, so that a follower's GC pause does not slow reads for 1 s. */
  #discardSurveys(): void {
    const hasLasted = this.#context.ports.clock.nowMs() - this.#surveyedMs >= RETRY_MS_MIN;
    if (hasLasted) this.#retryMs = RETRY_MS_MIN;
    for (const peer of this.#connected()) peer.surveyed = [];
    this.#choices.clear();
  }

  #followersOf(group: number, leader: NodeLink): readonly Peer[] | undefined {
    let choice = this.#choices.get(group);
    if (choice?.leader !== leader || choice.followers?.every(isUsable) === false) {
      choice = { leader, followers: this.#choose(group, leader) };
      this.#choices.set(group, choice);
    }
    return choice.followers;
  }

  /** Returns the nearest followers that would have confirmed the leader in their surveys. */
  #choose(group: number, link: NodeLink): Peer[] | undefined {
    const reportOf = ({ surveyed }: Peer): TermReport | undefined =>
      surveyed.find((report) => report.group === group);
    const leaderPeer = this.#peerOf(link);
    const leader = leaderPeer && reportOf(leaderPeer);
    if (leaderPeer === undefined || leader === undefined) return undefined;
    const missing = new Set([...leader.voters, ...leader.votersOutgoing]);
    missing.delete(leader.replicaId);
    const followers: Peer[] = [];
    const reports: TermReport[] = [];
    for (const peer of this.#connected().sort((a, b) => a.latencyMs - b.latencyMs)) {
      if (peer.latencyMs > leaderPeer.latencyMs + FOLLOWER_LAG_MS.min) break;
      const report = peer.isUsable ? reportOf(peer) : undefined;
      if (report?.term !== leader.term || !missing.delete(report.replicaId)) continue;
      followers.push(peer);
      reports.push(report);
      if (isLeadershipConfirmed(leader, reports)) return followers;
    }
    return undefined;
  }

  #connected(): Peer[] {
    return this.#context.ready().flatMap((link) => this.#peerOf(link) ?? []);
  }

  #peerOf(link: NodeLink): Peer | undefined {
    const { hello } = link;
    if (hello?.servesTerms !== true) return undefined;
    if (!this.#peers.has(hello)) this.#peers.set(hello, new Peer(link, hello));
    return this.#peers.get(hello);
  }
}

function isUsable(peer: Peer): boolean {
  return peer.isUsable;
}

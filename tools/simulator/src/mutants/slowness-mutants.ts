/** Mutants with a timeout that a slow but healthy cluster misses every time. */
import type { Mutant } from './mutant.js';

const mutants: readonly Mutant[] = [
  {
    name: 'late-vote-ignored',
    breaks: 'a candidate ignores a vote that arrives after its timeout',
    test: 'is elected by a vote that arrives after its timeout',
    find: 'state.preVoteRound += 1;',
    put: 'state.preVoteRound += 1; state.votes.close();',
  },
  {
    name: 'pre-votes-per-round',
    breaks: 'pre-votes count only if they arrive within one heartbeat',
    test: 'counts grants that arrive in different rounds',
    find: "if (state.role === 'preCandidate') state.preVotes.forgetDenials(); else state",
    put: 'state',
  },
  {
    name: 'vote-request-once',
    breaks: "a candidate's voters campaign while it waits for slower votes",
    test: 'keeps its voter from campaigning while its own vote is synced',
    find: 'state.campaignTicks % state.config.heartbeatTicks === 0',
    put: 'state.campaignTicks < 0',
  },
  {
    name: 'pre-vote-overtakes-vote',
    breaks: 'a candidate begins the next term just before its slow vote arrives',
    test: 'a voter grants no pre-vote that could overtake its vote',
    find: 'if (granted && !voteDurable(state)) return;',
    put: '',
  },
  {
    name: 'election-timeout-fixed',
    breaks: 'a candidate never waits longer than the first time',
    test: 'doubles its timeout after each election that timed out',
    find: "if (state.role === 'candidate') state.timedOutElections += 1;",
    put: '',
  },
  {
    name: 'tie-break-one-round',
    breaks: 'rivals on slow links keep splitting the vote',
    test: 'the higher id denies its rival for a round trip',
    find: 'state.preVoteRound <= state.tieBreakRounds &&',
    put: 'state.preVoteRound === 1 &&',
  },
  {
    name: 'first-response-unawaited',
    breaks: 'a new leader steps down before the first response can arrive',
    test: 'waits for early responses twice as long as its election took',
    find: 'this.#electionTicks = electionTicks;',
    put: '',
  },
  {
    name: 'first-response-trusted',
    breaks: 'a new leader steps down in the first stall of followers that responded once',
    test: 'stays in office if its followers stall for no longer than its election took',
    find: 'this.#trialTicksLeft = 2 * electionTicks;',
    put: '',
  },
  {
    name: 'late-quorum-forgotten',
    breaks: 'a leader steps down for the same slow quorum in every term',
    test: 'waits twice as long after stepping down for a quorum that was only late',
    find: "if (state.role !== 'leader') handleLateResponse(state);",
    put: '',
  },
  {
    name: 'slow-follower-silent',
    breaks: 'a follower with a slow event loop always counts as silent',
    test: 'learns that one follower is slow from its gaps',
    find: 'this.#gap.record(this.silentTicks, this.#trialGapTicks);',
    put: '',
  },
  {
    name: 'quiet-for-ever',
    breaks: 'a node whose every tick is late never campaigns',
    test: 'elects a leader although every event loop is busy',
    find: '&& !this.#wasTickQuiet)',
    put: ')',
  },
  {
    name: 'slow-disk-as-hung',
    breaks: 'a leader whose disk is always slow rejects most writes',
    test: 'disks that are all slow take every write',
    find: 'isSlow && this.commit.isHung(slowSyncMs)',
    put: 'isSlow',
  },
  {
    name: 'transfer-to-equally-slow',
    breaks: 'nodes with slow disks pass the leadership around',
    test: 'keeps its shard if the other disks are hardly faster',
    find: "state === 'ready' ? waitingMs / 2 : Infinity",
    put: 'Infinity',
  },
  {
    name: 'own-stalls-untimed',
    breaks: 'a leader that drops ticks takes equally slow disks for faster ones',
    test: 'keeps a leader whose own stalls could make equally slow disks look faster',
    find: 'progress.noteStall(droppedTicks);',
    put: 'progress.noteStall(0);',
  },
  {
    name: 'transfer-time-fixed',
    breaks: 'a leader transfer over a slow link always times out',
    test: 'gives a slow target the time of its acknowledgements',
    find: 'const slowTicks = isResponsive(state, progress) ? SLOW_ACKS * progress.ackTicks : 0;',
    put: 'const slowTicks = 0;',
  },
  {
    name: 'change-abandoned-early',
    breaks: 'a change of voters over slow links is always abandoned',
    test: 'keeps a change of voters pending while older responses still arrive',
    find: "if (outcome.kind === 'changed' && areResponsive(state, outcome.configuration)) return;",
    put: '',
  },
  {
    name: 'snapshot-awaits-own-disk',
    breaks: 'a node whose disk lags behind the commits never takes a snapshot',
    test: 'takes snapshots on a node whose disk is slower than the quorum',
    find: 'this.#taking = true;',
    put: 'if (index > raft.status().persistedIndex) return; this.#taking = true;',
  },
  {
    name: 'silence-limit-fixed',
    breaks: 'an SDK closes its connections before a slow commit can be acknowledged',
    test: 'acknowledges writes to an SDK that waits longer for each than for a silent connection',
    find: 'if ([...this.#inFlight.values()].some(hasTime)) silenceLimit.double();',
    put: '',
  },
  {
    name: 'connect-time-fixed',
    breaks: 'a node never connects to a slow peer',
    test: 'connects to a peer that always responds after the connect timeout',
    find: 'const LONG_ATTEMPT_FACTOR = 3;',
    put: 'const LONG_ATTEMPT_FACTOR = 1;',
  },
];

/** The faults of an ordinary seed heal, so only tests kill these. */
export const slownessMutants: readonly Mutant[] = mutants.map((mutant) => ({
  ...mutant,
  isSimulated: false,
}));

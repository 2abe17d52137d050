import { Raft } from '../../src/raft.js';
import type {
  Configuration,
  ConfigurationCodec,
  Entry,
  EntryKind,
  Fetch,
  HardState,
  MembershipChange,
  Message,
  RaftConfig,
  Ready,
  ReplicaId,
  RestoredState,
  StoredEntries,
} from '../../src/types.js';

export const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
export const text = (data: Uint8Array): string => new TextDecoder().decode(data);

export const jsonCodec: ConfigurationCodec = {
  encode: (configuration) => bytes(JSON.stringify(configuration)),
  decode: (data) => JSON.parse(text(data)) as Configuration,
};

export const configuration = (
  voters: readonly ReplicaId[],
  more: Partial<Configuration> = {},
): Configuration => {
  const { votersOutgoing = [], learners = [] } = more;
  const replicaIdMax = Math.max(0, ...voters, ...votersOutgoing, ...learners);
  return { voters, votersOutgoing, learners, replicaIdMax, ...more };
};

export const raftConfig = (
  replicaId: ReplicaId,
  overrides: Partial<RaftConfig> = {},
): RaftConfig => ({
  replicaId,
  configurationCodec: jsonCodec,
  seed: replicaId * 7919,
  tickMs: 10,
  heartbeatTicks: 4,
  stickinessTicks: 16,
  lateTicksMax: 4,
  electionTicksMin: 20,
  electionTicksMax: 32,
  electionTicksLimit: 200,
  appendBytesMax: 1 << 20,
  inflightAppendsMax: 8,
  inflightBytesMax: 4 << 20,
  learnerBytesMax: 4 << 20,
  learnerTicksMax: 100,
  spareMessagesMax: 1000,
  applyingBytesMax: 1 << 20,
  applyLagBytesMax: 1 << 20,
  tailBytesMax: 8 << 20,
  pendingReadsMax: 64,
  ...overrides,
});

export const entry = (
  index: number,
  term: number,
  kind: EntryKind = 'normal',
  data: Uint8Array = bytes(`${index}@${term}`),
): Entry => ({ index, term, kind, data });

/** Builds one entry for each term in `terms`, starting at index `first`. */
export const log = (terms: readonly number[], first = 1): Entry[] =>
  terms.map((term, i) => entry(first + i, term));

export const restored = (
  members: Configuration,
  terms: readonly number[] = [],
  hardState: Partial<HardState> = {},
): RestoredState => ({
  hardState: {
    currentTerm: terms[terms.length - 1] ?? 0,
    votedFor: 0,
    commitIndex: 0,
    ...hardState,
  },
  base: { lastIncludedIndex: 0, lastIncludedTerm: 0, configuration: members },
  entries: log(terms),
  appliedIndex: 0,
  mayHavePromised: false,
});

/** More consecutive Readys than this count as a livelock. */
export const readysMax = 1000;

/** One replica with an ideal host, which collects its output, makes it durable and applies it. */
export class Single {
  readonly raft: Raft;
  readonly readys: Ready[] = [];
  readonly committed: Entry[] = [];
  /** The host's clock. */
  nowMs = 0;
  /** Serves disk fetches. Returns nothing unless a test overrides it. */
  stored: (fetch: Fetch) => StoredEntries | undefined = () => undefined;

  constructor(config: RaftConfig, state: RestoredState) {
    this.raft = new Raft(config, state);
  }

  /** Takes one Ready without making anything durable. */
  take(): Ready {
    const ready = this.raft.ready(this.nowMs);
    this.raft.checkInvariants();
    this.readys.push(ready);
    return ready;
  }

  /** Takes Readys, makes them durable and applies, until there is nothing left to do. */
  settle(): Message[] {
    const messages: Message[] = [];
    for (let count = 0; this.raft.hasReady(); count += 1) {
      if (count >= readysMax) throw new Error('it always has another Ready');
      const ready = this.take();
      messages.push(...ready.messages);
      this.raft.persisted(ready.number);
      messages.push(...ready.messagesAfterPersist);
      this.committed.push(...ready.committedEntries);
      const last = ready.committedEntries[ready.committedEntries.length - 1];
      if (last !== undefined) this.raft.applied(last.index);
      for (const fetch of ready.fetches) this.raft.fetched(fetch.number, this.stored(fetch));
      this.raft.checkInvariants();
    }
    return messages;
  }

  step(message: Message): Message[] {
    this.raft.step(message);
    this.raft.checkInvariants();
    return this.settle();
  }

  tick(times = 1): Message[] {
    const messages: Message[] = [];
    for (let i = 0; i < times; i += 1) {
      this.raft.tick();
      messages.push(...this.settle());
    }
    return messages;
  }

  /** Ticks until the replica starts a campaign, and returns the messages sent in that tick. */
  tickToPreVote(): Message[] {
    for (let i = 0; i < 100; i += 1) {
      const messages = this.tick();
      if (this.raft.status().role !== 'follower') return messages;
    }
    throw new Error('it does not campaign');
  }

  /** Elects this replica with the votes of `voters`, and returns its first messages as leader. */
  elect(voters: readonly ReplicaId[]): Message[] {
    this.tickToPreVote();
    for (const preVote of [true, false]) {
      for (const from of voters) {
        const { currentTerm } = this.raft.status();
        this.raft.step(grant(from, this.raft.status().replicaId, currentTerm, preVote));
      }
      if (preVote) this.settle();
    }
    return this.settle();
  }
}

/**
 * Requests a membership change. Before changing voters the leader checks by heartbeat that they are
 * alive, and only those in `living` respond. Returns the result.
 */
export const changeMembers = (
  node: Single,
  wanted: MembershipChange,
  living: readonly ReplicaId[] = node.raft.status().progress.map(({ replicaId }) => replicaId),
): string => {
  const { configurationIndex: before, currentTerm: term } = node.raft.status();
  const result = node.raft.changeMembership(wanted, before);
  if (result.kind === 'refused') return result.reason;
  const queries = ofKind(node.settle(), 'heartbeatRequest');
  if (result.kind !== 'asking') return result.kind;
  for (const { to: from, from: to, readRound } of queries) {
    if (!living.includes(from)) continue;
    const response = { kind: 'heartbeatResponse', from, to, term, readRound } as const;
    node.step({ ...response, appliedIndex: undefined, promisedMs: 0 });
  }
  return node.raft.status().configurationIndex > before ? 'appended' : 'asking';
};

/** Builds a response that grants a vote or pre-vote to a candidate in `currentTerm`. */
export const grant = (
  from: ReplicaId,
  to: ReplicaId,
  currentTerm: number,
  preVote: boolean,
): Message => ({
  kind: 'requestVoteResponse',
  from,
  to,
  term: currentTerm,
  preVote,
  voteGranted: true,
  requestTerm: preVote ? currentTerm + 1 : currentTerm,
  clusterTimeTerm: 0,
  clusterTime: 0,
});

export const ofKind = <K extends Message['kind']>(
  messages: readonly Message[],
  kind: K,
): Extract<Message, { kind: K }>[] =>
  messages.filter((m): m is Extract<Message, { kind: K }> => m.kind === kind);

// Messages that depend on the disk are sent only once their Ready and all earlier ones are durable.

import type { Message, Ready } from '@cashe/raft';
import { describe, expect, it } from '@jest/globals';
import type {
  ReplicaContext,
  ReplicaSnapshots,
  ReplicaView,
} from '../../src/context/replica-context.js';
import { Outbox } from '../../src/replica/outbox.js';
import type { GroupRecords } from '../../src/storage-ports.js';

const HARD_STATE = { currentTerm: 3, votedFor: 1, commitIndex: 9 };

function setup(): {
  outbox: Outbox;
  sent: string[];
  written: { records: GroupRecords; number: number }[];
  acknowledged: number[];
} {
  const sent: string[] = [];
  const written: { records: GroupRecords; number: number }[] = [];
  const acknowledged: number[] = [];
  const replica = {
    group: 0,
    replicaId: 1,
    ageMs: () => 0,
    clusterClock: { published: () => 77 },
    raft: { persisted: (number: number) => acknowledged.push(number) },
  };
  const context = {
    clock: { nowMs: () => 0 },
    send: (_group: number, message: Message) => sent.push(describeOf(message)),
    commit: {
      add: (_client: ReplicaView, records: GroupRecords, number: number) =>
        written.push({ records, number }),
    },
  };
  const outbox = new Outbox(
    replica as never as ReplicaView,
    context as never as ReplicaContext,
    {} as ReplicaSnapshots,
  );
  return { outbox, sent, written, acknowledged };
}

function describeOf(message: Message): string {
  const clusterTime = 'clusterTime' in message ? `@${message.clusterTime}` : '';
  return `${message.kind}${message.to}${clusterTime}`;
}

function heartbeat(to: number): Message {
  const fields = { leaderCommit: 0, commitIndex: 0, readRound: 0, clusterTime: 0 };
  return { kind: 'heartbeatRequest', from: 1, to, term: 3, ...fields };
}

function vote(to: number): Message {
  const fields = { preVote: false, lastLogIndex: 0, lastLogTerm: 0, leadershipTransfer: false };
  return { kind: 'requestVoteRequest', from: 1, to, term: 3, ...fields };
}

function ready(number: number, over: Partial<Ready>): Ready {
  return {
    number,
    mustSync: false,
    hardState: undefined,
    entries: [],
    snapshot: undefined,
    messages: [],
    messagesAfterPersist: [],
    committedEntries: [],
    readStates: [],
    readsAborted: [],
    softState: undefined,
    fetches: [],
    ...over,
  };
}

describe('the outbox', () => {
  it('sends messages that need no fsync immediately, with cluster time', () => {
    const { outbox, sent } = setup();
    outbox.send(ready(1, { mustSync: true, messages: [heartbeat(2)] }));
    expect(sent).toEqual(['heartbeatRequest2@77']);
  });

  it('holds the other messages until group commit reports the fsync', () => {
    const { outbox, sent, acknowledged } = setup();
    outbox.send(ready(1, { mustSync: true, messagesAfterPersist: [vote(2)] }));
    expect(sent).toEqual([]);
    outbox.release(1);
    expect(sent).toEqual(['requestVoteRequest2']);
    expect(acknowledged).toEqual([1]);
  });

  it('completes a Ready with no writes only if no earlier write is pending', () => {
    const { outbox, sent, acknowledged } = setup();
    outbox.send(ready(1, { messagesAfterPersist: [vote(2)] }));
    expect(sent).toEqual(['requestVoteRequest2']);
    expect(acknowledged).toEqual([1]);

    outbox.send(ready(2, { mustSync: true }));
    outbox.send(ready(3, { messagesAfterPersist: [vote(3)] }));
    expect(sent).toHaveLength(1);
    outbox.release(2);
    expect(sent).toEqual(['requestVoteRequest2', 'requestVoteRequest3']);
    expect(acknowledged).toEqual([1, 3]);
  });

  it('does not acknowledge a later write with an earlier one', () => {
    const { outbox, sent, acknowledged } = setup();
    outbox.send(ready(1, { mustSync: true, messagesAfterPersist: [vote(2)] }));
    outbox.send(ready(2, { mustSync: true, messagesAfterPersist: [vote(3)] }));
    outbox.send(ready(3, { messagesAfterPersist: [vote(4)] }));
    outbox.release(1);
    expect(sent).toEqual(['requestVoteRequest2']);
    expect(acknowledged).toEqual([1]);
    outbox.release(2);
    expect(sent).toEqual(['requestVoteRequest2', 'requestVoteRequest3', 'requestVoteRequest4']);
    expect(acknowledged).toEqual([1, 3]);
  });

  it('defers a commit index update to the next write', () => {
    const { outbox, written } = setup();
    outbox.send(ready(1, { hardState: HARD_STATE }));
    expect(written).toEqual([]);
    outbox.send(ready(2, { mustSync: true }));
    expect(written).toMatchObject([{ number: 2, records: { hardState: HARD_STATE } }]);
    outbox.send(ready(3, { mustSync: true }));
    expect(written[1]?.records.hardState).toBeUndefined();
  });
});

import { expect, it } from '@jest/globals';
import { CATCH_UP_ENTRIES_MAX, Raft } from '../src/index.js';
import { bytes, configuration, jsonCodec, restored, text } from './support/fixtures.js';

it('runs a group that is configured and driven as in the first release', () => {
  const { mayHavePromised: _, ...state } = restored(configuration([1, 2, 3]));
  const settings = {
    configurationCodec: jsonCodec,
    heartbeatTicks: 4,
    stickinessTicks: 16,
    electionTicksMin: 20,
    electionTicksMax: 32,
    appendBytesMax: 1 << 20,
    inflightAppendsMax: 8,
    inflightBytesMax: 1 << 22,
    applyingBytesMax: 1 << 20,
    tailBytesMax: 1 << 23,
    pendingReadsMax: 64,
  };
  const group = [1, 2, 3].map((id) => new Raft({ ...settings, replicaId: id, seed: id }, state));
  const applied = [];
  const reads = [];
  const drain = (raft) => {
    const ready = raft.ready();
    raft.persisted(ready.number);
    for (const message of [...ready.messages, ...ready.messagesAfterPersist]) {
      group[message.to - 1].step(message);
    }
    for (const entry of ready.committedEntries) {
      if (entry.kind === 'normal') applied.push(text(entry.data));
      raft.applied(entry.index);
    }
    reads.push(...ready.readStates);
  };
  const run = (ticks) => {
    for (let tick = 0; tick < ticks; tick += 1) {
      for (const raft of group) raft.tick();
      for (const raft of group) while (raft.hasReady()) drain(raft);
    }
  };
  run(200);
  const leader = group.find((raft) => raft.status().role === 'leader');
  leader.propose([bytes('a')]);
  leader.readIndex(7);
  run(20);
  expect(applied).toEqual(['a', 'a', 'a']);
  expect(reads).toMatchObject([{ context: 7, by: 'quorum' }]);
  expect(CATCH_UP_ENTRIES_MAX).toBe(256);
});

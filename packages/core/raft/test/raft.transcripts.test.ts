// The classic scenarios of the Raft paper and thesis play out exactly as described there. Each is
// driven step by step, the whole exchange is compared with a committed transcript
// (transcripts/*.txt), and the key outcome is asserted too. UPDATE_TRANSCRIPTS=1 rewrites the
// transcripts, except in CI. Review the diff afterwards.
import { readdirSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { isVoter } from '../src/configuration.js';
import type { MembershipChange } from '../src/types.js';
import { configuration } from './support/fixtures.js';
import { expectTranscript, Transcript, transcriptFolder } from './support/transcript.js';

const three = configuration([1, 2, 3]);
const names = [
  'divergent-logs',
  'figure-7',
  'figure-8-d',
  'figure-8-e',
  'joint-change',
  'joint-change-leader-crash',
  'lagging-learner',
  'leader-removed',
  'pre-vote',
  'snapshot-to-slow-follower',
] as const;
const golden = (name: (typeof names)[number], text: string): void => expectTranscript(name, text);
const termsOf = (transcript: Transcript, id: number): number[] =>
  (transcript.nodes.get(id)?.disk.entries ?? []).map(({ term }) => term);
const matchAt = (transcript: Transcript, leader: number, id: number): number =>
  transcript.status(leader).progress.find(({ replicaId }) => replicaId === id)?.matchIndex ?? 0;
const elect = (transcript: Transcript, id: number): void => {
  transcript.campaign(id);
  transcript.settle();
  expect(transcript.leader).toBe(id);
};

it('every transcript belongs to a scenario', () => {
  const files = readdirSync(transcriptFolder);
  expect(new Set(files)).toEqual(new Set(names.map((name) => `${name}.txt`)));
});

describe('transcript of Figure 7', () => {
  it('the leader brings followers a to f in line with its log (section 5.3)', () => {
    const logs = [
      { terms: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6], currentTerm: 7 },
      { terms: [1, 1, 1, 4, 4, 5, 5, 6, 6], currentTerm: 6 },
      { terms: [1, 1, 1, 4], currentTerm: 4 },
      { terms: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6], currentTerm: 6 },
      { terms: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7], currentTerm: 7 },
      { terms: [1, 1, 1, 4, 4, 4, 4], currentTerm: 4 },
      { terms: [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3], currentTerm: 3 },
    ];
    const figure = new Transcript({
      members: configuration([1, 2, 3, 4, 5, 6, 7]),
      starts: new Map(logs.map((start, i) => [i + 1, start])),
      name: (id) => ['leader', 'a', 'b', 'c', 'd', 'e', 'f'][id - 1] ?? String(id),
    });
    elect(figure, 1);
    figure.elapse(4);
    figure.states();
    golden('figure-7', figure.text);
    expect(figure.status(1)).toMatchObject({ role: 'leader', currentTerm: 8, commitIndex: 11 });
    for (const id of figure.nodes.keys()) {
      expect(termsOf(figure, id)).toEqual([1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 8]);
      expect(figure.status(id).commitIndex).toBe(11);
    }
  });
});

describe('transcript of Figure 8', () => {
  const everybody = [1, 2, 3, 4, 5];
  const toA = (): Transcript => {
    const start = { terms: [1], currentTerm: 1, commitIndex: 1 };
    const figure = new Transcript({
      members: configuration(everybody),
      starts: new Map(everybody.map((id) => [id, start])),
      name: (id) => `S${id}`,
      // One entry per message, so that the two entries of step (c) travel separately.
      overrides: { appendBytesMax: 1 },
    });
    figure.note('(a) S1 leads term 2 and replicates index 2 to S2 only');
    figure.campaign(1);
    figure.arriveUntil('S1 leads', () => figure.leader === 1);
    figure.cut(1, [3, 4, 5]);
    figure.settle();
    expect(figure.status(1)).toMatchObject({ role: 'leader', currentTerm: 2, commitIndex: 1 });
    expect(everybody.map((id) => termsOf(figure, id).length)).toEqual([2, 2, 1, 1, 1]);
    return figure;
  };
  const toB = (): Transcript => {
    const figure = toA();
    figure.note('(b) S1 crashes; S5 leads term 3 with the votes of S3, S4 and itself');
    figure.crash(1);
    figure.heal();
    figure.campaign(5);
    figure.arriveUntil('S5 leads', () => figure.leader === 5);
    figure.cut(5, [1, 2, 3, 4]);
    figure.settle();
    expect(figure.status(5)).toMatchObject({ role: 'leader', currentTerm: 3, commitIndex: 1 });
    expect(termsOf(figure, 5)).toEqual([1, 3]);
    return figure;
  };
  /**
   * Plays Figure 8 up to step (c): the entry at index 2 from term 2 is on a majority, but the
   * leader of term 4 must not commit it.
   */
  const toC = (): Transcript => {
    const figure = toB();
    figure.note('(c) S5 crashes; S1 leads term 4 and replicates index 2 to S3, not its index 3');
    figure.crash(5);
    figure.heal();
    figure.start(1);
    figure.campaign(1);
    figure.settle();
    figure.campaign(1);
    figure.arriveUntil('S1 leads', () => figure.leader === 1);
    figure.cut(1, [4, 5]);
    figure.arriveUntil('S3 acknowledges index 2', () => matchAt(figure, 1, 3) === 2);
    expect([2, 3].map((id) => matchAt(figure, 1, id))).toEqual([3, 2]);
    expect(figure.status(1)).toMatchObject({ currentTerm: 4, commitIndex: 1 });
    return figure;
  };

  it('an old entry on a majority may be replaced, and is not committed by counting (5.4.2)', () => {
    const figure = toC();
    figure.cut(1, [3]);
    figure.settle();
    expect(termsOf(figure, 3)).toEqual([1, 2]);
    figure.note('(d) S1 crashes; S5 leads with the votes of S3 and S4 and replaces index 2');
    figure.crash(1);
    figure.heal();
    figure.start(5);
    figure.campaign(5);
    figure.settle();
    elect(figure, 5);
    figure.start(1);
    figure.elapse(8);
    figure.states();
    golden('figure-8-d', figure.text);
    for (const id of everybody) {
      expect(termsOf(figure, id)).toEqual([1, 3, 5]);
      expect(figure.status(id).commitIndex).toBe(3);
    }
  });

  it('an entry of the own term on a majority commits what precedes it (section 5.4.2)', () => {
    const figure = toC();
    figure.note('(e) index 3 of term 4 reaches S3 as well: it commits, and index 2 with it');
    figure.settle();
    expect(figure.status(1)).toMatchObject({ currentTerm: 4, commitIndex: 3 });
    figure.note('S1 crashes; S5 cannot win an election any more');
    figure.crash(1);
    figure.heal();
    figure.start(5);
    figure.campaign(5);
    figure.settle();
    figure.campaign(5);
    figure.settle();
    expect(figure.leader).toBe(0);
    figure.elapseUntil('there is a leader', 100, () => figure.leader !== 0);
    figure.elapse(8);
    figure.states();
    golden('figure-8-e', figure.text);
    expect([2, 3]).toContain(figure.leader);
    for (const id of [2, 3, 4, 5]) expect(termsOf(figure, id).slice(0, 3)).toEqual([1, 2, 4]);
  });
});

describe('transcript of elections', () => {
  it('divergent logs: two leaders cut off in turn lose what they alone have (section 5.3)', () => {
    const group = new Transcript({ members: three });
    elect(group, 1);
    group.note('1 is cut off and goes on appending');
    group.cut(1, [2, 3]);
    group.propose(1, 'a');
    group.propose(1, 'b');
    group.note('2 leads and commits c; 1 finds out that it has no quorum');
    elect(group, 2);
    group.propose(2, 'c');
    group.elapse(40);
    expect(group.status(2).commitIndex).toBe(3);
    expect(group.status(1)).toMatchObject({ leaderId: 0, currentTerm: 1 });
    group.note('2 is cut off in turn and goes on appending; 1 is back');
    group.heal();
    group.cut(2, [1, 3]);
    group.propose(2, 'd');
    group.propose(2, 'e');
    group.note('3 leads with the vote of 1, replaces a and b there, and commits f');
    elect(group, 3);
    group.propose(3, 'f');
    group.settle();
    group.note('2 is back: d and e are replaced');
    group.heal();
    group.elapse(8);
    group.states();
    golden('divergent-logs', group.text);
    for (const id of [1, 2, 3]) {
      expect(termsOf(group, id)).toEqual([1, 2, 2, 3, 3]);
      expect(group.nodes.get(id)?.content()).toBe('noop,noop,normalc,noop,normalf');
    }
  });

  it('pre-vote: a partitioned replica returns without disruption (thesis 9.6)', () => {
    const group = new Transcript({ members: three });
    elect(group, 1);
    group.elapse(4);
    group.cut(3, [1, 2]);
    group.elapse(100);
    expect(group.status(3)).toMatchObject({ role: 'preCandidate', currentTerm: 1 });
    group.propose(1, 'a');
    group.settle();
    group.heal();
    group.elapse(40);
    group.states();
    golden('pre-vote', group.text);
    expect(group.status(1)).toMatchObject({ role: 'leader', currentTerm: 1 });
    expect(group.status(3)).toMatchObject({ role: 'follower', leaderId: 1, commitIndex: 2 });
  });
});

const wide = configuration([1, 2, 3], { learners: [4, 5] });
const swap: Extract<MembershipChange, { kind: 'joint' }> = {
  kind: 'joint',
  voters: [1, 4, 5],
  learners: [],
};
const ready = (): Transcript => {
  const group = new Transcript({ members: wide });
  elect(group, 1);
  group.elapse(4);
  return group;
};

/**
 * Requests the change, and delivers the heartbeats with which the leader first checks that the new
 * voters are alive.
 */
const append = (group: Transcript, wanted: MembershipChange): void => {
  const { configurationIndex } = group.status(1);
  group.change(1, wanted);
  const isAppended = (): boolean => group.status(1).configurationIndex > configurationIndex;
  group.arriveUntil('the change is appended', isAppended);
};

describe('transcript of membership', () => {
  it('a joint change: both majorities, then the new one (thesis 4.3)', () => {
    const group = ready();
    group.note('neither majority alone commits the joint configuration');
    append(group, swap);
    group.cut(1, [2, 3]);
    group.settle();
    expect(group.status(1)).toMatchObject({ configurationIndex: 2, commitIndex: 1 });
    group.heal();
    group.note('with both it commits, and the leader leaves it at once');
    group.elapse(8);
    expect(group.status(1).configurationCommitted).toMatchObject({
      voters: [1, 4, 5],
      votersOutgoing: [],
    });
    group.note('2 and 3 hear of no leader, ask, and are told that they are gone');
    group.elapse(60);
    group.states();
    golden('joint-change', group.text);
    expect([2, 3].map((id) => group.nodes.get(id)?.retired)).toEqual([true, true]);
  });

  /** Crashes the leader after `count` messages of the change, and lets the others continue. */
  const crashAfter = (count: number, losing: boolean, wanted = swap, first?: number) => {
    const group = ready();
    let over = false;
    let jointCommitted = false;
    group.silently(() => {
      append(group, wanted);
      group.arrive(count);
      over = group.pending === 0;
      const commitIndex = group.nodes.get(1)?.raft?.status().commitIndex;
      // If the change removes the leader, it stops once the change commits and then has no commit
      // index.
      jointCommitted = commitIndex === undefined || commitIndex >= 2;
      group.crash(1, losing);
    });
    const { length } = group.text;
    group.note(`the leader crashes after ${count} messages`);
    group.states();
    group.silently(() => {
      const mayWin = first !== undefined && isVoter(group.status(first).configuration, first);
      if (mayWin) group.campaign(first);
      group.elapseUntil('there is a leader', 200, () => group.leader !== 0);
      group.propose(group.leader, 'a');
      group.elapse(8);
      group.start(1);
      group.elapse(100);
    });
    group.note(`${group.leader} leads then, and 1 is back`);
    group.states();
    return { group, wanted, over, jointCommitted, text: group.text.slice(length) };
  };

  /** Asserts what must hold after the crash. Returns whether the change took effect. */
  const changed = (crash: ReturnType<typeof crashAfter>): boolean => {
    const { group, wanted, jointCommitted } = crash;
    const { configurationCommitted, commitIndex } = group.status(group.leader);
    const { voters, votersOutgoing } = configurationCommitted;
    expect(votersOutgoing).toEqual([]);
    if (jointCommitted) expect(voters).toEqual(wanted.voters);
    else expect([wide.voters, wanted.voters]).toContainEqual(voters);
    for (const id of voters) {
      expect(group.status(id).commitIndex).toBe(commitIndex);
      expect(group.nodes.get(id)?.content()).toContain('normala');
    }
    return voters.includes(4);
  };

  it('a leader crash at each step of a joint change: all of it or nothing (thesis 4.3)', () => {
    const outcomes: boolean[] = [];
    let text = '';
    for (let count = 0, over = false; !over; count += 1) {
      const crash = crashAfter(count, true);
      over = crash.over;
      text += crash.text;
      outcomes.push(changed(crash));
    }
    // The first message delivered is an older response. The second gives a follower the entry, and
    // from then on the change survives the crash.
    expect(outcomes.slice(0, 3)).toEqual([false, false, true]);
    expect(outcomes.slice(2)).not.toContain(false);
    golden('joint-change-leader-crash', text);
  });

  const changes = [
    { what: 'two new voters for two', wanted: swap },
    { what: 'three voters become five', wanted: { ...swap, voters: [1, 2, 3, 4, 5] } },
    { what: 'the leader leaves', wanted: { ...swap, voters: [3, 4, 5] } },
  ];
  const firsts = changes.flatMap((one) => [2, 3, 4, 5].map((first) => ({ ...one, first })));

  it.each(firsts)('$what, $first campaigns first (thesis 4.3)', ({ wanted, first }) => {
    for (const losing of [true, false]) {
      for (let count = 0, over = false; !over; count += 1) {
        const crash = crashAfter(count, losing, wanted, first);
        over = crash.over;
        changed(crash);
      }
    }
  });

  it('a leader that removes itself leads until that is committed (thesis 4.2.2)', () => {
    const group = new Transcript({ members: three });
    elect(group, 1);
    group.elapse(4);
    group.change(1, { kind: 'removeVoter', replicaId: 1 });
    group.note('the answer of 2 is one of two that are needed: 1 does not count itself');
    group.arriveUntil('2 acknowledges', () => matchAt(group, 1, 2) === 2);
    expect(group.status(1)).toMatchObject({ role: 'leader', commitIndex: 1 });
    group.settle();
    expect(group.nodes.get(1)?.retired).toBe(true);
    // No tick has passed, so the successor was elected through TimeoutNow.
    expect(group.leader).toBe(2);
    group.states();
    golden('leader-removed', group.text);
    expect(group.status(2)).toMatchObject({ currentTerm: 2, configuration: { voters: [2, 3] } });
  });

  it('a learner never counts, and becomes a voter once it caught up (thesis 4.2.1)', () => {
    const group = new Transcript({ members: three });
    elect(group, 1);
    group.join(4);
    group.cut(4, [1, 2, 3]);
    group.change(1, { kind: 'addLearner', replicaId: 4 });
    group.propose(1, ...Array.from({ length: 300 }, (_, i) => `p${i}`));
    group.settle();
    expect(group.status(1).commitIndex).toBe(302);
    const promotion = { kind: 'joint', voters: [1, 2, 4], learners: [] } as const;
    group.change(1, promotion);
    group.heal();
    group.elapse(8);
    expect(matchAt(group, 1, 4)).toBe(302);
    group.note('the learner holds what two voters lack: not committed');
    group.cut(1, [2, 3]);
    group.propose(1, 'a');
    group.settle();
    expect(matchAt(group, 1, 4)).toBe(303);
    expect(group.status(1).commitIndex).toBe(302);
    group.heal();
    group.elapse(8);
    group.change(1, promotion);
    group.settle();
    group.states();
    golden('lagging-learner', group.text);
    expect(group.status(1).configurationCommitted).toMatchObject({ voters: [1, 2, 4] });
  });

  it('a slow follower gets a snapshot, then the entries after it (section 7)', () => {
    const group = new Transcript({ members: three, overrides: { tailBytesMax: 4_860 } });
    elect(group, 1);
    group.note('12 entries are committed without 3, which hears nothing');
    group.cut(3, [1, 2]);
    for (let i = 0; i < 12; i += 1) {
      group.silently(() => {
        group.propose(1, `p${i}`);
        group.settle();
      });
    }
    group.states();
    group.compact(1);
    group.heal();
    group.elapse(8);
    group.propose(1, 'a');
    group.settle();
    group.elapse(4);
    group.states();
    golden('snapshot-to-slow-follower', group.text);
    expect(group.status(1).firstIndex).toBeGreaterThan(2);
    expect(group.status(3).commitIndex).toBe(14);
    expect(group.nodes.get(3)?.content()).toBe(group.nodes.get(1)?.content());
  });
});

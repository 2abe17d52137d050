// R45: a TimeoutNow that waited too long is told from one in time by the leader's own clock,
// whatever that clock does.
import { describe, expect, it } from '@jest/globals';
import { MessageDelay } from '../../src/loop/message-delay.js';

const HEARTBEAT_MS = 40;

/** Hears heartbeats for so long; `leaderMs`: the leader's clock at that local time. */
function heard(
  messageDelay: MessageDelay,
  fromMs: number,
  toMs: number,
  leaderMs: (nowMs: number) => number,
): void {
  for (let nowMs = fromMs; nowMs < toMs; nowMs += HEARTBEAT_MS) {
    messageDelay.observe(leaderMs(nowMs), 1, nowMs);
  }
}

describe('a message that was under way for 300 ms', () => {
  it('is so late, also when heartbeats of that time arrive just before it', () => {
    const messageDelay = new MessageDelay();
    heard(messageDelay, 0, 1_000, (nowMs) => nowMs + 5_000);
    for (const sentMs of [1_000, 1_040]) messageDelay.observe(sentMs + 5_000, 1, 1_350);
    expect(messageDelay.of(1_050 + 5_000, 1, 1_350)).toBeCloseTo(300);
  });
});

describe('a message that arrives at once', () => {
  it('is in time when the clock of its leader had stood still, after some heartbeats', () => {
    const messageDelay = new MessageDelay();
    heard(messageDelay, 0, 1_000, (nowMs) => nowMs);
    const behind = (nowMs: number): number => nowMs - 60_000;
    heard(messageDelay, 1_000, 1_240, behind);
    expect(messageDelay.of(behind(1_240), 1, 1_240)).toBe(0);
  });

  it('is nearly in time when its leader counts half as fast, however long it leads', () => {
    const messageDelay = new MessageDelay();
    heard(messageDelay, 0, 1_000_000, (nowMs) => nowMs / 2);
    expect(messageDelay.of(500_000, 1, 1_000_000)).toBeLessThan(130);
  });

  it('is in time as the first of its term, and when it does not say when it was sent', () => {
    const messageDelay = new MessageDelay();
    heard(messageDelay, 0, 1_000, (nowMs) => nowMs);
    expect(messageDelay.of(10, 2, 1_000)).toBe(0);
    expect(messageDelay.of(0, 1, 1_000)).toBe(0);
  });
});

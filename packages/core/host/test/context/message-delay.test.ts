// A follower uses the leader's message timestamps to detect that a TimeoutNow was delayed, even if
// the leader's clock pauses or runs slow.
import { describe, expect, it } from '@jest/globals';
import { MessageDelay } from '../../src/context/message-delay.js';

const HEARTBEAT_MS = 40;

/** Receives heartbeats for the given time. `leaderMs` maps local time to the leader's clock. */
function received(
  messageDelay: MessageDelay,
  fromMs: number,
  toMs: number,
  leaderMs: (nowMs: number) => number,
): void {
  for (let nowMs = fromMs; nowMs < toMs; nowMs += HEARTBEAT_MS) {
    messageDelay.observe(leaderMs(nowMs), 1, nowMs);
  }
}

describe('a message delayed by 300 ms', () => {
  it('is measured as late, even after equally delayed heartbeats', () => {
    const messageDelay = new MessageDelay();
    received(messageDelay, 0, 1_000, (nowMs) => nowMs + 5_000);
    for (const sentMs of [1_000, 1_040]) messageDelay.observe(sentMs + 5_000, 1, 1_350);
    expect(messageDelay.of(1_050 + 5_000, 1, 1_350)).toBeCloseTo(300);
  });
});

describe('a message that is not delayed', () => {
  it("is on time a few heartbeats after the leader's clock paused", () => {
    const messageDelay = new MessageDelay();
    received(messageDelay, 0, 1_000, (nowMs) => nowMs);
    const behind = (nowMs: number): number => nowMs - 60_000;
    received(messageDelay, 1_000, 1_240, behind);
    expect(messageDelay.of(behind(1_240), 1, 1_240)).toBe(0);
  });

  it("is nearly on time if the leader's clock runs at half speed", () => {
    const messageDelay = new MessageDelay();
    received(messageDelay, 0, 1_000_000, (nowMs) => nowMs / 2);
    expect(messageDelay.of(500_000, 1, 1_000_000)).toBeLessThan(130);
  });

  it('is on time if it is the first of its term or has no timestamp', () => {
    const messageDelay = new MessageDelay();
    received(messageDelay, 0, 1_000, (nowMs) => nowMs);
    expect(messageDelay.of(10, 2, 1_000)).toBe(0);
    expect(messageDelay.of(0, 1, 1_000)).toBe(0);
  });
});

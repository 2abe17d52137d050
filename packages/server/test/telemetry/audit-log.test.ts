// The audit log: its fields, key truncation and rate limits.

import type { AuditEvent } from '@cashe/host';
import { describe, expect, it } from '@jest/globals';
import type { AuditLevel } from '../../src/config/options.js';
import { AuditLog } from '../../src/telemetry/audit-log.js';
import { originOf } from '../support/origins.js';

type Line = Readonly<Record<string, unknown>>;

class Bench {
  readonly lines: Line[] = [];
  nowMs = 1000;
  timers: { readonly atMs: number; readonly run: () => void }[] = [];
  readonly audit: AuditLog;

  constructor(level: AuditLevel, linesMax = 3, totalLinesMax = 1000, principalsMax = 10) {
    this.audit = new AuditLog({
      level,
      sink: (level, message, fields) => void this.lines.push({ level, message, ...fields }),
      clock: { nowMs: () => this.nowMs },
      scheduler: { after: (ms, run) => this.#after(ms, run) },
      limits: { windowMs: 100, linesMax, totalLinesMax, principalsMax },
    });
  }

  advance(ms: number): void {
    this.nowMs += ms;
    const due = this.timers.filter(({ atMs }) => atMs <= this.nowMs);
    this.timers = this.timers.filter(({ atMs }) => atMs > this.nowMs);
    for (const { run } of due) run();
  }

  #after(ms: number, run: () => void): { cancel(): void } {
    const timer = { atMs: this.nowMs + ms, run };
    this.timers.push(timer);
    return {
      cancel: () => {
        this.timers = this.timers.filter((other) => other !== timer);
      },
    };
  }
}

const denied: AuditEvent = {
  origin: { principal: 'client/app', address: '192.0.2.1:7', via: 'raft1' },
  action: 'write',
  target: 'user:4711:session',
  ops: 2,
  outcome: 'denied',
};
const read: AuditEvent = { ...denied, action: 'read', ops: 1, outcome: 'allowed' };
const change: AuditEvent = {
  origin: { principal: 'admin/root', address: '192.0.2.2:7' },
  action: 'removeMember',
  target: 'raft2',
  ops: 0,
  outcome: 'done',
  changes: { id: { from: 'member', to: 'free' } },
};

describe('the audit log', () => {
  it('records the principal, action, key prefix, op count and outcome', () => {
    const { audit, lines } = new Bench('all');
    for (const event of [denied, read, change]) audit.record(event);
    const common = { message: 'audit', audit: true };
    expect(lines).toEqual([
      {
        ...common,
        level: 'warn',
        principal: 'client/app',
        source: '192.0.2.1:7',
        via: 'raft1',
        action: 'write',
        prefix: 'user:471…',
        ops: 2,
        outcome: 'denied',
      },
      {
        ...common,
        level: 'info',
        principal: 'client/app',
        source: '192.0.2.1:7',
        via: 'raft1',
        action: 'read',
        prefix: 'user:471…',
        ops: 1,
        outcome: 'allowed',
      },
      {
        ...common,
        level: 'info',
        principal: 'admin/root',
        source: '192.0.2.2:7',
        action: 'removeMember',
        target: 'raft2',
        outcome: 'done',
        changes: { id: { from: 'member', to: 'free' } },
      },
    ]);
  });

  it('never shows more than half of a key', () => {
    const { audit, lines } = new Bench('denials', 10);
    for (const target of ['abc', 'a', 'ab', '', '🔑🔑🔑', '12345678901234567890']) {
      audit.record({ ...denied, target });
    }
    expect(lines.map(({ prefix }) => prefix)).toEqual(['a…', '…', 'a…', '…', '🔑…', '12345678…']);
  });

  it.each([
    ['none', []],
    ['denials', ['write', 'removeMember']],
    ['all', ['write', 'read', 'removeMember']],
  ] as const)('with level %s records %j', (level, actions) => {
    const { audit, lines } = new Bench(level);
    for (const event of [denied, read, change]) audit.record(event);
    expect(lines.map(({ action }) => action)).toEqual(actions);
    expect(audit.withDataOps).toBe(level === 'all');
  });

  it('limits lines per principal and window, then reports the rest', () => {
    const bench = new Bench('denials');
    for (let i = 0; i < 10; i++) bench.audit.record(denied);
    bench.audit.record({ ...denied, origin: originOf('client/other') });
    expect(bench.lines.length).toBe(4);
    bench.advance(100);
    expect(bench.lines.at(-1)).toEqual({
      level: 'warn',
      message: 'audit lines left out',
      audit: true,
      principal: 'client/app',
      leftOut: 7,
    });
    bench.audit.record(denied);
    expect(bench.lines.length).toBe(6);
    bench.advance(100);
    expect([bench.lines.length, bench.timers.length]).toEqual([6, 0]);
  });

  it('still records cluster changes during a flood of denials', () => {
    const { audit, lines } = new Bench('all', 1);
    for (let i = 0; i < 5; i++) audit.record({ ...denied, origin: originOf('admin/root') });
    audit.record(change);
    expect(lines.map(({ action }) => action)).toEqual(['write', 'removeMember']);
  });

  it('still records cluster changes however many principals are denied', () => {
    const { audit, lines } = new Bench('denials', 10, 4);
    for (let i = 0; i < 10; i++) audit.record({ ...denied, origin: originOf(`client/${i}`) });
    audit.record(change);
    expect(lines.at(-1)?.['action']).toBe('removeMember');
  });

  it('pools principals over the limit, and limits the total number of lines', () => {
    const many = new Bench('denials', 2, 1000, 3);
    for (let i = 0; i < 10; i++) many.audit.record({ ...denied, origin: originOf(`client/${i}`) });
    // Three lines from separately counted principals, and two from the shared pool.
    expect(many.lines.length).toBe(5);
    many.advance(100);
    expect(many.lines.at(-1)).toMatchObject({ principal: '*', leftOut: 5 });
    const few = new Bench('denials', 10, 4);
    for (let i = 0; i < 10; i++) few.audit.record({ ...denied, origin: originOf(`client/${i}`) });
    expect(few.lines.length).toBe(4);
  });

  it('reports suppressed lines and cancels its timer when it is closed', () => {
    const bench = new Bench('denials', 1);
    for (let i = 0; i < 3; i++) bench.audit.record(denied);
    bench.audit.close();
    expect(bench.lines.at(-1)).toMatchObject({ leftOut: 2 });
    expect(bench.timers).toEqual([]);
  });
});

/**
 * The audit log: who performed or was denied which action, from where, and what changed. Lines go
 * to a separate sink and carry `audit: true`. Keys are never logged in full. Each principal is
 * rate-limited per time window, and the number of suppressed lines is logged when the window ends.
 */

import type { AccessAudit, AuditEvent, Clock, Scheduler, TimerHandle } from '@cashe/host';
import type { AuditLevel } from '../config/options.js';
import type { RejectionReporter } from '../net/rejections.js';
import type { AuditSink } from './log.js';

interface AuditLimits {
  readonly windowMs: number;
  /** Maximum lines per window for one principal and event class. */
  readonly linesMax: number;
  /** Maximum lines per window for one event class. */
  readonly totalLinesMax: number;
  /** Maximum principals counted separately; any others share one counter. */
  readonly principalsMax: number;
}

const defaultAuditLimits: AuditLimits = {
  windowMs: 10_000,
  linesMax: 50,
  totalLinesMax: 1_000,
  principalsMax: 1_024,
};

interface AuditLogOptions {
  readonly level: AuditLevel;
  readonly sink: AuditSink;
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly scheduler: Pick<Scheduler, 'after'>;
  readonly limits?: AuditLimits;
  /** Counts every denial, including those that the rate limit suppresses. */
  readonly rejections?: RejectionReporter | undefined;
}

/** Each class has its own rate limit, so that a flood of one cannot hide the others. */
type AuditClass = 'denial' | 'admin' | 'data';

interface Count {
  readonly principal: string;
  lines: number;
  leftOut: number;
}

export class AuditLog implements AccessAudit {
  readonly withDataOps: boolean;
  readonly #options: AuditLogOptions;
  readonly #limits: AuditLimits;
  readonly #counts: Map<string, Count> = new Map();
  readonly #totalLines: Map<AuditClass, number> = new Map();
  #windowEndMs = 0;
  #timer: TimerHandle | undefined;

  constructor(options: AuditLogOptions) {
    this.#options = options;
    this.#limits = options.limits ?? defaultAuditLimits;
    this.withDataOps = options.level === 'all';
  }

  record(event: AuditEvent): void {
    const { level, clock, rejections } = this.#options;
    if (event.outcome === 'denied') rejections?.rejected('permission');
    const kind = classOf(event);
    if (level === 'none' || (kind === 'data' && level !== 'all')) return;
    if (clock.nowMs() >= this.#windowEndMs) this.#startWindow();
    const count = this.#countOf(kind, event.origin.principal);
    const { linesMax, totalLinesMax } = this.#limits;
    const totalLines = this.#totalLines.get(kind) ?? 0;
    if (count.lines >= linesMax || totalLines >= totalLinesMax) {
      count.leftOut += 1;
      this.#timer ??= this.#reportAtWindowEnd();
      return;
    }
    count.lines += 1;
    this.#totalLines.set(kind, totalLines + 1);
    this.#write(event);
  }

  /** Logs the pending counts of suppressed lines and cancels the timer. */
  close(): void {
    this.#reportLeftOut();
  }

  #write({ origin, action, target, ops, outcome, changes }: AuditEvent): void {
    const { principal, address: source, via } = origin;
    const isData = action === 'read' || action === 'write';
    const about = isData ? { prefix: startOf(target), ops } : { target };
    const who = { principal, source, ...(via !== undefined && { via }) };
    const line = { audit: true, ...who, action, ...about, outcome };
    const isDenial = outcome === 'denied' || outcome === 'unauthenticated';
    const level = isDenial ? 'warn' : 'info';
    this.#options.sink(level, 'audit', changes === undefined ? line : { ...line, changes });
  }

  #countOf(kind: AuditClass, principal: string): Count {
    const name = `${kind} ${principal}`;
    const known = this.#counts.get(name);
    if (known !== undefined) return known;
    const isFull = this.#counts.size >= this.#limits.principalsMax;
    const key = isFull ? `${kind} ${OTHERS}` : name;
    const shared = this.#counts.get(key);
    if (shared !== undefined) return shared;
    const count = { principal: isFull ? OTHERS : principal, lines: 0, leftOut: 0 };
    this.#counts.set(key, count);
    return count;
  }

  #startWindow(): void {
    this.#reportLeftOut();
    this.#counts.clear();
    this.#totalLines.clear();
    this.#windowEndMs = this.#options.clock.nowMs() + this.#limits.windowMs;
  }

  #reportAtWindowEnd(): TimerHandle {
    const { scheduler, clock } = this.#options;
    const delayMs = Math.max(1, this.#windowEndMs - clock.nowMs());
    return scheduler.after(delayMs, () => this.#reportLeftOut());
  }

  #reportLeftOut(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const count of this.#counts.values()) {
      if (count.leftOut === 0) continue;
      const { principal, leftOut } = count;
      count.leftOut = 0;
      const line = { audit: true, principal, leftOut };
      this.#options.sink('warn', 'audit lines left out', line);
    }
  }
}

/**
 * The principal name of the counter shared by all principals beyond `principalsMax`. No real
 * principal can have this name.
 */
const OTHERS = '*';

function classOf({ action, outcome }: AuditEvent): AuditClass {
  if (outcome === 'denied' || outcome === 'unauthenticated') return 'denial';
  return action === 'read' || action === 'write' ? 'data' : 'admin';
}

const SHOWN_MAX = 8;

/**
 * Returns a short prefix of the key, at most half of it, since keys may be secrets (session ids).
 */
function startOf(key: string): string {
  const characters = Array.from(key.slice(0, SHOWN_MAX * 4));
  const shown = Math.min(SHOWN_MAX, Math.floor(characters.length / 2));
  return `${characters.slice(0, shown).join('')}…`;
}

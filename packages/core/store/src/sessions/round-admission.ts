/**
 * Predicts which batches of Redis commands the session table will accept, while the leader
 * evaluates them for one log entry (a round). `apply` cannot reject an evaluated batch, so the
 * leader checks the table's rules in advance, taking the round's earlier batches into account. The
 * table is not changed.
 */
import type { NumberedBatch, RoundAdmission, SessionPosition } from '../types.js';
import type { SessionTable } from './session-table.js';

/**
 * One session's large cached replies may use this fraction of `sessionBytesMax`. A single reply may
 * exceed it.
 */
const SESSION_SHARE = 1 / 8;

interface Pending extends SessionPosition {
  /** The bytes of the responses that the log entry being built adds to the session's cache. */
  readonly addedBytes: number;
}

export class TableAdmission implements RoundAdmission {
  readonly #table: SessionTable;
  readonly #pending = new Map<number, Pending>();
  #addedBytes = 0;

  constructor(table: SessionTable) {
    this.#table = table;
  }

  admits(batch: NumberedBatch): boolean {
    const { sequence } = batch;
    const session = this.#table.get(batch.session);
    if (session === undefined || session.owner !== batch.principal) return false;
    const { appliedSequence, firstOutstanding } = this.#pending.get(batch.session) ?? session;
    const first = Math.max(firstOutstanding, batch.firstOutstanding);
    if (sequence < first || sequence <= appliedSequence) return false;
    if (sequence >= first + this.#table.settings.sessionWindow) return false;
    if (sequence > Math.max(appliedSequence + 1, first)) return false;
    return this.#freeBytes(batch) > 0;
  }

  replyBytesLeft(batch: NumberedBatch): number {
    const table = this.#table;
    const { session, firstOutstanding } = batch;
    const cached = table.settledBytes(session, Infinity);
    const added = this.#pending.get(session)?.addedBytes ?? 0;
    const held = cached - table.settledBytes(session, firstOutstanding) + added;
    const share = table.settings.sessionBytesMax * SESSION_SHARE;
    return Math.min(this.#freeBytes(batch) / 2, held === 0 ? Infinity : share - held);
  }

  executed(batch: NumberedBatch, responseBytes: number): void {
    const pending = this.#pending.get(batch.session);
    const { firstOutstanding } = pending ?? this.#table.get(batch.session)!;
    this.#pending.set(batch.session, {
      appliedSequence: batch.sequence,
      firstOutstanding: Math.max(firstOutstanding, batch.firstOutstanding),
      addedBytes: (pending?.addedBytes ?? 0) + responseBytes,
    });
    this.#addedBytes += responseBytes;
  }

  #freeBytes({ session, firstOutstanding }: NumberedBatch): number {
    const table = this.#table;
    const used = table.bytes + this.#addedBytes - table.settledBytes(session, firstOutstanding);
    return table.settings.sessionBytesMax - used;
  }
}

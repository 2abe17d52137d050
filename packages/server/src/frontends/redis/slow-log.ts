/** The most recent slow requests of one node, for SLOWLOG. */
import { type Bytes, type CommandArgs, detached, type Origin } from '@cashe/codec';
import type { Pause } from '@cashe/host';

export interface SlowEntry {
  readonly id: number;
  readonly wallMs: number;
  readonly durationMs: number;
  readonly args: CommandArgs;
  readonly origin: Origin;
  readonly clientName: Bytes;
}

const NO_CLIENT: Origin = { principal: '', address: '' };
const ARGUMENTS_MAX = 32;
const ARGUMENT_BYTES_MAX = 128;

export class SlowLog {
  /** Newest first. */
  entries: readonly SlowEntry[] = [];
  readonly #entriesMax: number;
  #nextId = 0;

  constructor(entriesMax: number) {
    this.#entriesMax = entriesMax;
  }

  add(entry: Omit<SlowEntry, 'id'>): void {
    const args = entry.args.slice(0, ARGUMENTS_MAX).map(shortened);
    const omitted = entry.args.length - ARGUMENTS_MAX + 1;
    if (omitted > 1) args[ARGUMENTS_MAX - 1] = `... (${omitted} more arguments)`;
    const older = this.entries.slice(0, this.#entriesMax - 1);
    this.entries = [{ ...entry, id: this.#nextId++, args }, ...older];
  }

  /**
   * Lists a pause as `cashe.pause REASON`, followed by the command that caused it. The requests
   * that it delayed get entries of their own, which would otherwise look unexplained.
   */
  addPause({ command, durationMs, reason, wallMs }: Pause): void {
    const args = ['cashe.pause', reason].concat(command?.args ?? []);
    const origin = command?.origin ?? NO_CLIENT;
    this.add({ wallMs: wallMs + durationMs, durationMs, args, origin, clientName: '' });
  }
}

function shortened(arg: Bytes): Bytes {
  const omitted = arg.length - ARGUMENT_BYTES_MAX;
  const kept = detached(arg.slice(0, ARGUMENT_BYTES_MAX));
  return omitted > 0 ? `${kept}... (${omitted} more bytes)` : kept;
}

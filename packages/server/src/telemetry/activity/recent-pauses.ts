/** The node's most recent announced pauses. */
import { commandNamed } from '@cashe/commands';
import type { Pause } from '@cashe/host';
import type { NodePause } from '@cashe/proto';

const PAUSES_MAX = 20;
const KEPT_MS = 3_600_000;

type RecentPause = Omit<NodePause, 'nodeId'>;

export class RecentPauses {
  /** Newest first. */
  #pauses: readonly RecentPause[] = [];

  add({ command, durationMs, reason, wallMs }: Pause): void {
    const pause = {
      timeMs: Math.round(wallMs),
      durationUs: Math.round(durationMs * 1000),
      reason,
      // Only the name of a known command is kept, because any other word may be a secret.
      command: commandNamed(command?.args[0] ?? '')?.name.toUpperCase() ?? '',
      failed: command?.hasFinished === false,
    };
    this.#pauses = [pause, ...this.#pauses.slice(0, PAUSES_MAX - 1)];
  }

  /** The pauses of the last hour. */
  all(wallMs: number): readonly RecentPause[] {
    return this.#pauses.filter(({ timeMs }) => wallMs - timeMs <= KEPT_MS);
  }
}

/** Keeps or discards what a round has left on the leader, once the fate of its entry is known. */
import { Code } from '@cashe/codec';
import type { Publication, Speculation } from '@cashe/commands';
import type { EntryListener, QueuedWrite, UnloggedResult, Writes } from '@cashe/host/executor';
import type { BatchResponse } from '@cashe/store';
import type { ReplicaCommands } from './replica-commands.js';

/** It must not refer to the round, whose overlay is garbage once the entry is built. */
interface RoundResults {
  readonly queue: Writes;
  readonly writes: readonly QueuedWrite[];
  readonly opCount: number;
  readonly publications: readonly Publication[];
  /** What its scripts have left in the interpreter: shared once logged, kept only if accepted. */
  readonly speculation: Speculation | undefined;
  readonly unlogged: readonly UnloggedResult[];
  /** Set for an early round, whose batches are queued again if it is not accepted. */
  readonly onEarlyEnd: ((isAccepted: boolean) => void) | undefined;
}

export function roundListener(commands: ReplicaCommands, round: RoundResults): EntryListener {
  const { onEarlyEnd, opCount, publications, speculation, unlogged } = round;
  return {
    appended() {
      commands.opsInFlight += opCount;
      speculation?.share();
    },
    applied(responses) {
      commands.opsInFlight -= opCount;
      // The state machine rejects every batch of a round that was evaluated against another state.
      const isAccepted = responses.some(({ code }) => code === Code.OK);
      speculation?.settle(isAccepted);
      onEarlyEnd?.(isAccepted);
      if (!isAccepted) return onEarlyEnd === undefined ? 0 : 'requeue';
      if (publications.length > 0) commands.publish(publications);
      if (unlogged.length > 0) round.queue.unlogged.keep(unlogged);
      const served = responses.filter((_, at) => !round.writes[at]!.isPlaceholder);
      return served.reduce((sum, response) => sum + skippedIn(response), 0);
    },
    lost(mayCommit) {
      commands.opsInFlight -= opCount;
      if (mayCommit && publications.some(({ kind }) => kind !== 'call')) commands.reportGap();
      speculation?.settle(false);
    },
  };
}

function skippedIn({ exceptions }: BatchResponse): number {
  return exceptions.filter(({ code, result }) => code === Code.OK && !result?.length).length;
}

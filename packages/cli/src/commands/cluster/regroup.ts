/** Changes the key groups, which can take longer than one call because their keys have to move. */
import { setTimeout as sleep } from 'node:timers/promises';
import { NO_KEY_GROUPS } from '@cashe/codec';
import type { ClusterApi } from '../../connection/cluster-client.js';
import type { Io } from '../../io/io.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';

type Api = Pick<ClusterApi, 'changeSettings' | 'getSettings' | 'listMembers'>;

const POLL_MS = 500;
/** The command stops waiting after this time without progress. */
const STALLED_MS = 120_000;

/** Shows the progress on a terminal. Resolves to the settings once the groups are in effect. */
export async function regroup(
  api: Api,
  keyGroups: string,
  io: Pick<Io, 'printError' | 'stderrIsTerminal'>,
): ReturnType<Api['changeSettings']> {
  let failure: CommandError | undefined;
  const response = api.changeSettings({ keyGroups }).catch((error: unknown) => {
    if (!(error instanceof CommandError) || error.exitCode !== exitCodes.unknownOutcome)
      throw error;
    failure = error;
    return undefined;
  });
  const wanted = keyGroups || NO_KEY_GROUPS;
  let line = 'the cluster does not respond';
  for (let movedMs = performance.now(); performance.now() - movedMs < STALLED_MS; ) {
    const changed = await (failure
      ? sleep(POLL_MS)
      : Promise.race([response, sleep(POLL_MS, undefined, { ref: false })]));
    if (changed) return changed;
    // Repeating the call instead would start a cancelled change again.
    const now = failure && (await api.getSettings().catch(() => undefined));
    if (now && now.settings.nextKeyGroups !== wanted) {
      if ((now.settings.keyGroups || NO_KEY_GROUPS) === wanted) return now;
      const message = 'the change of the key groups was cancelled or has not begun';
      throw new CommandError(exitCodes.refused, message, { cause: failure });
    }
    const news = (await api.listMembers().catch(() => undefined))?.waitsFor[0] ?? line;
    if (news !== line || failure === undefined) movedMs = performance.now();
    if (news !== line && io.stderrIsTerminal) io.printError(`waiting: ${news}`);
    line = news;
  }
  const message = `the change has stalled (${line}): see cashe status, or run cashe cancel`;
  throw new CommandError(exitCodes.unknownOutcome, message);
}

/** `cashe verify`: prints the result of an offline check of a data directory. */
import type { Verification } from '@cashe/server/process';
import type { Io } from '../../io/io.js';
import type { Actions } from '../../program/actions.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';
import { verificationText } from './verify-text.js';

/** Limits the output for a badly corrupted disk. */
const ERROR_LINES_MAX = 100;

/** `verify` throws if the directory is in use, unreadable, or not a Cashe data directory. */
export function verifyActions(
  verify: (path: string) => Promise<Verification>,
  io: Io,
): Pick<Actions, 'verify'> {
  return {
    verify: async (path) => {
      const found = await verify(path).catch((error: unknown) => {
        const kind = error instanceof Error && 'kind' in error ? error.kind : undefined;
        if (kind !== 'locked' && kind !== 'foreign' && kind !== 'io') throw error;
        throw new CommandError(exitCodes.usage, (error as Error).message, { cause: error });
      });
      await io.write(verificationText(found));
      const { problems } = found;
      for (const error of problems.slice(0, ERROR_LINES_MAX)) io.printError(`cashe: ${error}`);
      const unlisted = problems.length - ERROR_LINES_MAX;
      if (unlisted > 0) io.printError(`cashe: and ${unlisted} more`);
      return problems.length === 0 ? exitCodes.ok : exitCodes.negative;
    },
  };
}

/** Predicts the replies of a request that writes. See docs/internals/commands.md#held-replies. */
import type { CommandRequest, CommandResult, CommandUnit } from '@cashe/codec';
import {
  commandNamed,
  type Evaluator,
  type RequestBudget,
  type RequestContext,
} from '@cashe/commands';

/** These change more than the write buffer: a library's variables, or the cache of scripts. */
const LASTING = /^(fcall|function|script)/;

/** Leaves out the units that would leave a trace, so the replies have no fixed positions. */
export function dryRun(
  evaluator: Evaluator,
  request: CommandRequest,
  caller: RequestContext,
  budget: RequestBudget,
): CommandResult {
  const units = request.units.filter(leavesNoTrace);
  if (units.length === 0) return { replies: [], missingScripts: [] };
  const allows = caller.authorizer?.allows;
  // This node's own dry runs show nothing to a client, and the request itself is audited.
  const authorizer: RequestContext['authorizer'] =
    allows && request.held?.keep
      ? { allows, check: (permission, key) => (allows(permission, key) ? undefined : 'denied') }
      : caller.authorizer;
  const dry = { ...caller, authorizer, isReadOnly: false, isDryRun: true };
  return evaluator.evaluate<never>({ ...request, units }, dry, budget);
}

function leavesNoTrace({ commands }: CommandUnit): boolean {
  return !commands.some((args) => LASTING.test(commandNamed(args[0]!)?.name ?? ''));
}

/** Decides which reads with Redis commands only the leader can serve. */
import { type CommandRequest, type DecodedOp, isCommandWait } from '@cashe/codec';
import { type Command, commandNamed } from '@cashe/commands';
import { usesVersions } from './read-versions.js';
import { requestOf } from './replica-commands.js';

/** Only the leader has the registry of WATCHed keys, and the scripts that all nodes have loaded. */
const LEADER_GROUPS: ReadonlySet<Command['group'] | undefined> = new Set([
  'transactions',
  'scripting',
  'pubsub',
]);

export function isForLeader(op: DecodedOp): boolean {
  const request = !op.request && isCommandWait(op.value) ? undefined : requestOf(op);
  return request === undefined || needsLeader(request);
}

function needsLeader(request: CommandRequest): boolean {
  if (usesVersions(request)) return true;
  for (const { commands, watches } of request.units) {
    if (watches.length > 0) return true;
    for (const args of commands) {
      if (LEADER_GROUPS.has(commandNamed(args[0] ?? '')?.group)) return true;
    }
  }
  return false;
}

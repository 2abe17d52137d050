/** Decides which linearizable reads a follower serves itself. It forwards all others. */
import {
  type CommandRequest,
  type DecodedOp,
  isCommandWait,
  isNearSync,
  opRule,
} from '@cashe/codec';
import { type Command, commandNamed } from '@cashe/commands';
import { usesVersions } from '../commands/read-versions.js';
import { requestOf } from '../commands/replica-commands.js';
import type { QueuedRead } from './reads.js';

/** Only the leader has the registry of WATCHed keys, and the scripts that all nodes have loaded. */
const LEADER_GROUPS: ReadonlySet<Command['group'] | undefined> = new Set([
  'transactions',
  'scripting',
  'pubsub',
]);

export function mayFollowerServe(read: QueuedRead): boolean {
  return !read.ops.some((op) => op && isForLeader(op));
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

function isForLeader(op: DecodedOp): boolean {
  if (isNearSync(op)) return true;
  // A scan would make every replica build the ordered key index, and keep it in memory.
  if (op.kind !== 'query') return opRule(op.kind).isRange === true;
  const request = !op.request && isCommandWait(op.value) ? undefined : requestOf(op);
  return request === undefined || needsLeader(request);
}

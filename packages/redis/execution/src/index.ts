/** @cashe/execution: runs Redis commands and transactions across shards on the host's replicas. */
export type { CommandLogPort, CommandPorts } from './command-ports.js';
export { queryLocally } from './commands/local-queries.js';
export { requestOf } from './commands/replica-commands.js';
export { redisExecutors } from './redis-executor.js';

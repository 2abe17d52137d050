// @cashe/server/process is internal: it may change in any release.
/** Entry points for the CLI commands that run a node or open its data directory. */

export { openRecovery, type Recovery, type RecoveryReport } from './node/offline/recover.js';
export { RecoveryRejectedError } from './node/offline/survivor.js';
export {
  lockHolder,
  type Verification,
  type VerifiedGroup,
  type VerifiedSnapshot,
  type VerifiedState,
  verifyDirectory,
} from './node/offline/verify.js';
export { startNode } from './node/start-node.js';
export { createProcessLogger } from './telemetry/process-log.js';

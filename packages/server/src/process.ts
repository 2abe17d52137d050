// @cashe/server/process is internal: it may change in any release.
/** What a process needs that is a node, or looks at one's data. */

export { openRecovery, type Recovery, type RecoveryReport } from './node/offline/recover.js';
export { RecoveryRefusal } from './node/offline/survivor.js';
export {
  type Verification,
  type VerifiedGroup,
  type VerifiedSnapshot,
  type VerifiedState,
  verifyDirectory,
} from './node/offline/verify.js';
export { startNode } from './node.js';
export { createLogger } from './telemetry/log.js';

/**
 * Internal exports for the simulator, which runs the real bootstrap and Session streams on a
 * simulated disk and network. They may change in any release.
 */

export type { BlockedCall } from '@cashe/frontend';
export { defaultSessionLimits } from './config/call-limits.js';
export type { Founder } from './config/options.js';
export { BlockingCommands } from './frontends/shared/commands/blocking.js';
export { localConnector } from './frontends/shared/local-link.js';
export { type SessionSink, SessionStream } from './frontends/shared/session-stream.js';
export {
  type Admission,
  type AdmissionContext,
  AdmissionError,
  clusterIdentity,
  type Pausing,
} from './node/bootstrap/admission.js';
export { type AdmissionPorts, admit, existingAdmission } from './node/bootstrap/admit.js';
export { StartingConfiguration } from './node/bootstrap/apply-configuration.js';
export { BootstrapResponder } from './node/bootstrap/bootstrap.js';
export { foundersHash } from './node/bootstrap/configuration-hashes.js';
export type { ReplicatedOptions } from './node/bootstrap/configured-changes.js';
export { JoinRejectedError, type MemberClient } from './node/bootstrap/join.js';
export { keepRecordCurrent } from './node/membership.js';
export { Storage } from './node/wiring/storage.js';
export type { BootstrapHandler } from './rpc/bootstrap-rpc.js';
export { configurationCodec } from './rpc/configuration-codec.js';

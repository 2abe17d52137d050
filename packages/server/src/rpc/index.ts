export {
  type BootstrapHandler,
  type BootstrapResponse,
  type FoundRequest,
  InitialMemberUnreachableError,
  type RecoveryNotice,
} from './bootstrap-rpc.js';
export { configurationCodec } from './configuration-codec.js';
export type { DialBackResult } from './dial-back.js';
export type { LocalIdentity } from './hello.js';
export { shownName } from './hello.js';
export type { PeerHandler } from './hello-exchange.js';
export {
  type Admitting,
  type Introduced,
  type Introducing,
  IntroductionError,
  type IntroductionHandler,
} from './introduce.js';
export {
  defaultTransportLimits,
  type TransportLimits,
} from './options.js';
export { dialCredentials, dialOptions, type PeerMaterial, peerFailureText } from './peer-tls.js';
export { PeerTransport } from './transport.js';

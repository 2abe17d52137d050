// @cashe/server/operator is internal: it may change in any release.
/** What a program that manages a cluster shares with its nodes: settings, access, channels. */

export { newToken, tokenSha256 } from './frontends/shared/tokens.js';
export { endingWithChannel } from './net/grpc-js/ending-credentials.js';
export { policyMessage, policyOf } from './wire/access-policy.js';
export { changesMessage, settingsOf } from './wire/cluster-settings.js';

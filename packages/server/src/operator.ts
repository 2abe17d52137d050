// @cashe/server/operator is internal: it may change in any release.
/** Helpers that the CLI's admin commands share with the server: settings, access and channels. */

export { changesMessage, policyMessage, policyOf } from '@cashe/codec';
export { newToken, tokenSha256 } from './frontends/shared/tokens.js';
export { mismatchText, principalOf } from './net/identity-rules.js';
export { RevocationListError, readRevocationLists } from './net/revocation-list.js';
export { settingsOf } from './wire/cluster-settings.js';

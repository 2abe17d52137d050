// @cashe/client/commands is internal: it may change in any release. The server's frontends share
// this code with the SDK, which loads it on first use.
export { runOnAllShards } from './routing/all-shards.js';
export { sendUnit, type UnitRequest } from './routing/send-unit.js';
export { isCrossSlot, type Shards } from './routing/shards.js';
export { runPerShard } from './routing/split-keys.js';

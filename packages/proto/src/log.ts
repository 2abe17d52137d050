/**
 * Internal to Cashe: the messages that the store writes to log entries and snapshots. They are
 * generated a second time without services, so that importing them does not load grpc-js.
 */
export { EntryHeader, NodeRecord, SlotStep } from './gen-log/cashe/raft/v1/log.js';
export { AccessPolicy, type SettingsChanges, Verb } from './gen-log/cashe/v1/cluster.js';

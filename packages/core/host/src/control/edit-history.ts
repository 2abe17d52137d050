/**
 * Places a starting node's options in the cluster's history of edits. See
 * docs/internals/membership.md#configuration.
 *
 * An edit that appears after the node's position is a late copy, and any other is new, even a
 * rollback. The history names the node that submitted each edit, so an edit that a crash kept out
 * of `identity` still counts as that node's previous value.
 */
import {
  ACCESS_KEY,
  type DeclaredEdit,
  declarableSettings,
  EDITS_KEPT,
  type EditPosition,
  isOpenPolicy,
  type NodeConfiguration,
  policyItems,
  settingRules,
} from '@cashe/codec';
import { Hash64 } from '@cashe/store';
import type { ConfigurationRequest } from '../ports.js';

/** An option that a node has. `number` is that of the latest edit that the node has passed. */
interface PlacedOption extends EditPosition {
  /** Whether the node has an edit that the cluster has not had yet. */
  readonly isNew: boolean;
}

/** `initial` has the hashes of what the cluster was bootstrapped with, which precedes all edits. */
export function placedOptions(
  request: ConfigurationRequest,
  history: readonly DeclaredEdit[],
  initial: ReadonlyMap<string, string>,
): PlacedOption[] {
  return [...hashesOf(request)].map(([key, hash]) => {
    const edits = history.filter((one) => one.key === key);
    const latest = edits.at(-1);
    if (latest?.hash === hash || request.start !== 'restart') {
      return { key, number: latest?.number ?? 0, isNew: false };
    }
    const recorded = request.seen.find((one) => one.key === key)?.number ?? 0;
    // The node has stopped between the entry of this edit and its own record of it.
    const own = edits.findLast((one) => one.nodeUid === request.nodeUid && one.number > recorded);
    const number = own?.number ?? recorded;
    const isEdited = own === undefined ? request.edited.includes(key) : own.hash !== hash;
    if (!isEdited) return { key, number, isNew: false };
    const earlier = edits.find((one) => one.number >= number && one.hash === hash);
    if (earlier !== undefined) return { key, number: earlier.number, isNew: false };
    const isInitial = number === 0 && latest !== undefined && hash === initial.get(key);
    const mayBeForgotten = (edits[0]?.number ?? 0) > number + 1;
    return { key, number, isNew: !isInitial && !mayBeForgotten };
  });
}

/** Appends the node's values of `keys`, and drops the oldest edits of each beyond EDITS_KEPT. */
export function withEdits(
  history: readonly DeclaredEdit[],
  request: ConfigurationRequest,
  keys: readonly string[],
): readonly DeclaredEdit[] {
  let all = history;
  for (const [key, hash] of hashesOf(request)) {
    if (!keys.includes(key)) continue;
    const number = (all.findLast((one) => one.key === key)?.number ?? 0) + 1;
    const kept = all.filter((one) => one.key !== key || one.number > number - EDITS_KEPT);
    all = [...kept, { key, number, hash, nodeUid: request.nodeUid }];
  }
  return all;
}

/**
 * Identifies the value of each option that a configuration has, by its key. The hashes are stored,
 * so a value's hash must be the same in every release.
 */
export function hashesOf({ settings, policy }: NodeConfiguration): ReadonlyMap<string, string> {
  const given = declarableSettings.filter((name) => settings[name] !== undefined);
  const hashes = new Map(given.map((name) => [settingRules[name].key, hashOf(settings[name])]));
  if (isOpenPolicy(policy)) return hashes;
  return new Map([...hashes, [ACCESS_KEY, hashOf([...policyItems(policy)].sort())]]);
}

function hashOf(value: unknown): string {
  const hash = new Hash64();
  hash.start(0);
  hash.text(JSON.stringify(value));
  hash.finish();
  return [hash.high, hash.low].map((half) => (half >>> 0).toString(16).padStart(8, '0')).join('');
}

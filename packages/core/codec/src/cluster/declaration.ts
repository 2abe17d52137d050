/** What the nodes' configuration last declared. See docs/internals/membership.md#configuration. */
import { openPolicy } from '../access/access.js';
import type { AccessPolicy } from '../access/access-policy.js';
import { NO_KEY_GROUPS } from './key-patterns.js';
import { settingRules } from './setting-rules.js';
import {
  type ChangeableSetting,
  changeableSettings,
  type Settings,
  type SettingsChanges,
} from './settings.js';

/** Stands for the access policy in a list of settings' keys. */
export const ACCESS_KEY = 'access';

/** The three options that make up a policy. */
export const POLICY_LISTS = ['roles', 'bindings', 'tokens'] as const;
export type PolicyList = (typeof POLICY_LISTS)[number];

/** The replicated options that a node is started with. */
export interface NodeConfiguration {
  readonly settings: SettingsChanges;
  /** Open if the options have no policy. */
  readonly policy: AccessPolicy;
}

/** How many edits of each option the cluster keeps. */
export const EDITS_KEPT = 32;

/** Names one edit of an option. Each option's edits are numbered from 1. */
export interface EditPosition {
  readonly key: string;
  readonly number: number;
}

export interface DeclaredEdit extends EditPosition {
  /** Identifies the value, or the option's removal. */
  readonly hash: string;
  /** The node that has submitted the edit. */
  readonly nodeUid: string;
}

/** The meta group's record of the latest edit of each option. */
export interface Declaration extends NodeConfiguration {
  /** Every change adds 1. */
  readonly revision: number;
  /** The keys whose latest edit was their removal, which only 0.15.0 has logged. */
  readonly removed: readonly string[];
  /** The keys that anything but an edit has changed since their latest edit. */
  readonly overridden: readonly string[];
  /** The last EDITS_KEPT edits of each option, oldest first. */
  readonly edits: readonly DeclaredEdit[];
}

/** The part of a change of settings that makes it an edit of the configuration. */
export interface Declares {
  /** Must be the next revision. */
  readonly declaration: Declaration;
  /** Whether the declared policy also replaces the one in effect. */
  readonly replacesPolicy: boolean;
  /** The revisions with which the edit was compared. It applies only to these. */
  readonly settingsRevision: number;
  readonly accessRevision: number;
}

/** The declaration of a new cluster. */
export const noDeclaration: Declaration = {
  revision: 0,
  settings: {},
  policy: openPolicy,
  removed: [],
  overridden: [],
  edits: [],
};

/** The settings that are node options. */
export const declarableSettings: readonly ChangeableSetting[] = changeableSettings.filter(
  (name) => settingRules[name].option !== undefined,
);

/** The settings as they will be once a running change of the key groups has finished. */
export function intendedSettings(settings: Settings): Settings {
  const { nextKeyGroups } = settings;
  if (nextKeyGroups === '') return settings;
  return { ...settings, keyGroups: nextKeyGroups === NO_KEY_GROUPS ? '' : nextKeyGroups };
}

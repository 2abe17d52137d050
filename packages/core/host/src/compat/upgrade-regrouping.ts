/**
 * Decides a change of the key groups while a member runs 0.5.0, which cannot move keys. While
 * `cluster.next_key_groups` is set, no shard serves a key whose slot would change, and each reports
 * how many it stores. The change takes effect only if there are none. See
 * docs/internals/sharding.md#changing-the-groups.
 */
import { Code, NO_KEY_GROUPS, type SettingsChanges } from '@cashe/codec';
import { shardsOf } from '@cashe/store';
import { rejection } from '../control/rejection.js';
import type { AdminResponse, Clock, GroupState } from '../ports.js';
import type { Replica } from '../replica/replica.js';

type Meta = Pick<Replica, 'leads' | 'store' | 'proposeControl'>;

interface RegroupingParts {
  readonly clock: Clock;
  readonly reported: (
    group: number,
  ) => Pick<GroupState, 'settingsRevision' | 'changingKeys' | 'revision'> | undefined;
}

/** How long a shard may take to report. It counts several hundred thousand keys per second. */
const CHECK_MS_MAX = 300_000;

export class UpgradeRegrouping {
  /** Why this node last dropped a change. */
  rejection: AdminResponse = rejection(Code.ABORTED, 'the change was interrupted: retry');
  readonly #parts: RegroupingParts;
  readonly #meta: Meta;
  #isDeciding = false;
  #sinceMs: number | undefined;

  constructor(parts: RegroupingParts, meta: Meta) {
    this.#parts = parts;
    this.#meta = meta;
  }

  step(): void {
    const { leads, store } = this.#meta;
    const { nextKeyGroups } = store.settings();
    if (!store.slots.keys.hasNext || !leads || this.#isDeciding) {
      this.#sinceMs = undefined;
      return;
    }
    const nowMs = this.#parts.clock.nowMs();
    this.#sinceMs ??= nowMs;
    const silent: number[] = [];
    let stored = 0;
    let { revisionMin } = store.settings();
    for (const { group } of shardsOf(store.groups())) {
      const report = this.#parts.reported(group);
      const isCurrent = report?.settingsRevision === store.settingsRevision();
      if (isCurrent && report.changingKeys !== undefined) stored += report.changingKeys;
      else silent.push(group);
      revisionMin = Math.max(revisionMin, report?.revision ?? 0);
    }
    if (stored > 0) {
      const cause = `the change would move stored keys (at least ${stored}) to another slot`;
      this.rejection = rejection(Code.INVALID_ARGUMENT, `${cause}: upgrade all nodes first`);
      this.#decide({});
    } else if (silent.length === 0) {
      this.#decide({
        keyGroups: nextKeyGroups === NO_KEY_GROUPS ? '' : nextKeyGroups,
        revisionMin,
      });
    } else if (nowMs - this.#sinceMs > CHECK_MS_MAX) {
      const message = `groups ${silent.join(', ')} did not check the key groups: see cashe groups`;
      this.rejection = rejection(Code.ABORTED, message);
      this.#decide({});
    }
  }

  #decide(decision: SettingsChanges): void {
    const changes = { ...decision, nextKeyGroups: '' };
    const control = { kind: 'changeSettings', changes, revision: 0 } as const;
    this.#isDeciding = this.#meta.proposeControl(control, Infinity, () => {
      this.#isDeciding = false;
      this.#sinceMs = undefined;
    });
  }
}

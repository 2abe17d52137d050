/**
 * Caches the node's Hello data (identity, limits and slot map), which every sessionless call needs.
 * It derives from the settings and group table. Both are immutable objects, so it is rebuilt only
 * when one is replaced.
 */
import { deriveLimits, packSlots, type Settings } from '@cashe/codec';
import type { GroupsState, StateMachine } from '@cashe/store';
import type { HelloView } from '../requests/calls.js';
import type { ClusterIdentity } from './cluster-ports.js';

interface Made {
  readonly settings: Settings;
  readonly groups: GroupsState;
  readonly hello: HelloView;
}

export class Hellos {
  readonly #identity: ClusterIdentity;
  #last: Made | undefined;

  constructor(identity: ClusterIdentity) {
    this.#identity = identity;
  }

  /** `store` is the meta group's state machine. */
  of(store: StateMachine): HelloView {
    const settings = store.settings();
    const groups = store.groups();
    if (this.#last?.settings !== settings || this.#last.groups !== groups) {
      this.#last = { settings, groups, hello: this.#make(store) };
    }
    return this.#last.hello;
  }

  #make(store: StateMachine): HelloView {
    const { clusterId, nodeId, nodeUid, groupCount } = this.#identity;
    const settings = store.settings();
    const derived = deriveLimits(settings.valueBytesMax);
    const limits = {
      valueBytesMax: derived.valueBytesMax,
      keyBytesMax: derived.keyBytesMax,
      opBytesMax: derived.opBytesMax,
      batchBytesMax: derived.batchBytesMax,
      batchOpsMax: derived.batchOpsMax,
      sessionWindow: settings.sessionWindow,
    };
    const groups = store.groups();
    const slots = groups.count === groupCount ? [] : packSlots(groups.slots);
    const settingsHash = store.settingsHash();
    return { clusterId, nodeId, nodeUid, groupCount, limits, settingsHash, slots };
  }
}

/**
 * What a node tells of its cluster. Every call without a session asks for it, and it follows from
 * two things that are replaced when they change, so it is made anew only then.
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

  /** By the state of group 0. */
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

import { type DerivedLimits, FeatureFormat, packSlots, type Settings } from '@cashe/codec';
import { type GroupsState, isResharded, type NodeRecord, type StateMachine } from '@cashe/store';
import { SizeLimits } from '../context/size-limits.js';
import type { HelloView } from '../requests/calls.js';
import type { ClusterIdentity } from './cluster-ports.js';

interface CachedHello {
  readonly settings: Settings;
  readonly groups: GroupsState;
  readonly nodes: readonly NodeRecord[];
  readonly hello: HelloView;
}

/**
 * Caches the node's Hello data (identity, limits and slot map), which every sessionless call needs.
 * It derives from the settings, the group table and the node records. All are immutable objects, so
 * it is rebuilt only when one is replaced.
 */
export class HelloCache {
  readonly #identity: ClusterIdentity;
  readonly #limits: SizeLimits;
  #last: CachedHello | undefined;

  constructor(identity: ClusterIdentity, payloadBytesDefault: number) {
    this.#limits = new SizeLimits(payloadBytesDefault);
    this.#identity = identity;
  }

  /** `store` is the meta group's state machine. */
  of(store: StateMachine): HelloView {
    const settings = store.settings();
    const groups = store.groups();
    const nodes = store.nodes();
    const last = this.#last;
    if (last?.settings === settings && last.groups === groups && last.nodes === nodes) {
      return last.hello;
    }
    const limits = this.#limits.of(settings, nodes);
    this.#last = { settings, groups, nodes, hello: this.#make(store, limits) };
    return this.#last.hello;
  }

  #make(store: StateMachine, derived: DerivedLimits): HelloView {
    const { clusterId, nodeId, nodeUid, groupCount } = this.#identity;
    const settings = store.settings();
    const limits = {
      valueBytesMax: derived.valueBytesMax,
      keyBytesMax: derived.keyBytesMax,
      opBytesMax: derived.opBytesMax,
      batchBytesMax: derived.batchBytesMax,
      batchOpsMax: derived.batchOpsMax,
      sessionWindow: settings.sessionWindow,
    };
    const groups = store.groups();
    const slots = isResharded(groups) ? packSlots(groups.slots) : [];
    const settingsHash = store.settingsHash();
    return {
      clusterId,
      nodeId,
      nodeUid,
      groupCount,
      limits,
      settingsHash,
      slots,
      keyGroups: store.slots.keys.groups,
      pipelineOrder: settings.pipelineOrder,
      notifyKeyspaceEvents: settings.notifyKeyspaceEvents,
      acceptsMixedBatches: store
        .nodes()
        .every((node) => node.formatVersionMax >= FeatureFormat.mixedBatches),
    };
  }
}

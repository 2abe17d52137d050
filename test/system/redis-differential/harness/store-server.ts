/** The evaluator on top of the real store, without a log or a network. */
import {
  type Bytes,
  binaryOf,
  type CommandUnit,
  encodeEffectList,
  type Protocol,
  storedKeyOf,
} from '@cashe/codec';
import { Evaluator, isReadOnlyUnit, type Publication, type RequestBudget } from '@cashe/commands';
import { Driver } from '../../../../packages/core/store/test/support/driver.js';
import { commit } from '../../../../packages/core/store/test/support/effects.js';

/** How the store holds a collection: in its record's value, or as a B+ tree. */
export type Form = 'packed' | 'tree';

export interface StoredCollection {
  readonly type: string;
  readonly form: Form;
}

const BYTES_MAX = 4_000_000;
const budget = {
  bytesLeft: BYTES_MAX,
  unitBytesMax: BYTES_MAX,
  replyBytesLeft: BYTES_MAX,
  isOverdue: () => false,
};

export class StoreServer {
  database = 0;
  protocol: Protocol = 2;
  /** Overrides of the budget. */
  budget: Partial<RequestBudget> = {};
  /** The work of the last command or transaction. */
  steps = 0;
  readonly publications: Publication[] = [];
  readonly #driver = new Driver();
  readonly #environment: object;
  #seed = 1;

  /** `environment` overrides parts of the evaluator's environment, such as `scripts`. */
  constructor(environment: object) {
    this.#environment = environment;
    this.#driver.session = this.#driver.open();
  }

  /** Cluster time is Unix time here. */
  advanceTo(nowMs: number): void {
    this.#driver.clusterTimeMs = Math.max(this.#driver.clusterTimeMs, nowMs);
  }

  /** Evaluates a command or transaction, applies its effects and returns its encoded reply. */
  run(unit: CommandUnit): Bytes {
    const { database, protocol } = this;
    const evaluator = this.#evaluator();
    const { replies, changes } = evaluator.evaluate(
      { database, protocol, units: [unit], scripts: [], suppliesScripts: false },
      { authorizer: undefined, isReadOnly: isReadOnlyUnit(unit) },
      { ...budget, ...this.budget },
    );
    this.steps = evaluator.steps;
    const encoded = changes.map((effects) => binaryOf(encodeEffectList(effects)));
    if (encoded.length > 0) commit(this.#driver, encoded);
    this.#driver.log.length = 0;
    this.publications.push(...evaluator.publications);
    return replies[0]!;
  }

  /** Returns undefined for a string or a missing key. */
  collectionAt(key: Bytes): StoredCollection | undefined {
    const { clusterTimeMs, machine } = this.#driver;
    const stored = storedKeyOf(this.database, key);
    const type = machine.keyView(clusterTimeMs).lookup(stored, false)?.type;
    if (type === undefined || type === 'string') return undefined;
    const { engine } = machine;
    const tree = engine.collections.treeOf(engine.storedBinary(stored));
    return { type, form: tree === undefined ? 'packed' : 'tree' };
  }

  #evaluator(): Evaluator {
    return new Evaluator({
      view: this.#driver.machine.keyView(this.#driver.clusterTimeMs),
      wallOffsetMs: 0,
      defaultTtlMs: 0,
      valueBytesMax: 1024 * 1024,
      ownsSlot: undefined,
      onSpannedSlots: undefined,
      backlog: { fillsCache: false },
      scripts: undefined,
      watches: { register: () => 'stamp', stateOf: () => 'unchanged' },
      wantsEvents: true,
      subscribers: () => 0,
      random: () => {
        this.#seed = (this.#seed * 48271) % 2147483647;
        return this.#seed / 2147483647;
      },
      looked: () => undefined,
      ...this.#environment,
    });
  }
}

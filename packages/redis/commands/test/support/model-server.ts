// The evaluator on top of a naive model of the store, which applies the decoded effects.
import {
  binaryOf,
  bytesOfBinary,
  databaseOfStored,
  decodeEffects,
  decodeLibraries,
  decodeReply,
  EffectKind,
  encodeEffectList,
  NO_LIBRARIES,
  unitOf,
  valueTypes,
} from '@cashe/codec';
import { Evaluator } from '../../src/index.js';

export class ModelMap {
  items = [];
  get size() {
    return this.items.length;
  }
  get bytes() {
    return this.items.reduce((sum, [element, value]) => sum + element.length + value.length, 0);
  }
  rank(element) {
    let [low, high] = [0, this.items.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.items[middle][0] < element) low = middle + 1;
      else high = middle;
    }
    return low;
  }
  get(element) {
    const item = this.items[this.rank(element)];
    return item?.[0] === element ? item[1] : undefined;
  }
  range(start, end) {
    return this.items.slice(start, end).flat();
  }
  put(element, value) {
    const isNew = this.get(element) === undefined;
    this.items.splice(this.rank(element), isNew ? 0 : 1, [element, value]);
    return isNew;
  }
  deleteRange(start, end) {
    this.items.splice(start, end - start);
  }
  fork() {
    return Object.assign(new ModelMap(), { items: [...this.items] });
  }
}

const budget = {
  bytesLeft: 4_000_000,
  unitBytesMax: 4_000_000,
  replyBytesLeft: 4_000_000,
  isOverdue: () => false,
};

export class ModelServer {
  /** Cluster time. */
  nowMs = 1000;
  wallOffsetMs = 1_800_000_000_000;
  database = 0;
  protocol = 2;
  keys = new Map();
  libraries = NO_LIBRARIES;
  publications = [];
  /** Overrides of the evaluator's environment, its view and its budget. */
  environment = {};
  view = {};
  budget = {};
  authorizer = undefined;
  #seed = 1;

  /** Runs one command and returns the decoded reply. */
  run(...args) {
    return decodeReply(this.send([unitOf(args.map(String))]).replies[0]);
  }

  /** Evaluates the units in one round and applies their effects. */
  send(units, { isReadOnly = false, ...options } = {}) {
    const evaluator = new Evaluator(this.#environment());
    const { database, protocol, authorizer } = this;
    const request = { database, protocol, units, scripts: [], suppliesScripts: false, ...options };
    const result = evaluator.evaluate(
      request,
      { authorizer, isReadOnly },
      { ...budget, ...this.budget },
    );
    const changes = result.changes.map((effects) => binaryOf(encodeEffectList(effects)));
    for (const change of changes) {
      for (const effect of decodeEffects(bytesOfBinary(change))) this.#apply(effect);
    }
    this.publications.push(...evaluator.publications);
    evaluator.takeSpeculation()?.settle(true);
    return { ...result, changes };
  }

  /** Like `run`, in a round in which a transaction's part was evaluated and then rolled back. */
  runAfterAborted(part, ...args) {
    const evaluator = new Evaluator(this.#environment());
    const evaluate = (unit, isPart) => {
      const request = { database: 0, protocol: 2, units: [unit], scripts: [] };
      return evaluator.evaluate(request, { isReadOnly: false }, budget, isPart).replies;
    };
    const savepoint = evaluator.savepoint();
    evaluate(part, true);
    evaluator.rollBack(savepoint);
    return evaluate(unitOf(args), false).map((reply) => decodeReply(reply))[0];
  }

  #live(key) {
    const found = this.keys.get(key);
    if (found === undefined || (found.expireAtMs > 0 && found.expireAtMs <= this.nowMs))
      return undefined;
    return { ...found, dataBytes: found.elements?.bytes ?? found.value.length };
  }

  #keysOf(database) {
    return [...this.keys.keys()].filter(
      (key) => databaseOfStored(key) === database && this.#live(key),
    );
  }

  #environment() {
    const view = {
      nowMs: this.nowMs,
      metUnloggedExpiry: false,
      lookup: (key) => this.#live(key),
      scan: (database, cursor, count) => {
        const keys = this.#keysOf(database);
        const end = cursor + count;
        return { keys: keys.slice(cursor, end), cursor: end < keys.length ? end : 0 };
      },
      size: (database) => this.#keysOf(database).length,
      libraries: this.libraries,
      emptyMap: () => new ModelMap(),
      chargeOf: (key, dataBytes, hasTtl) => 72 + key.length + dataBytes + (hasTtl ? 28 : 0),
      chargeMax: Infinity,
      evictsAnyKey: this.view.bytesLeft === undefined,
      evictsOnlyTtls: false,
      bytesLeft: Infinity,
      entriesLeft: Infinity,
      reserveBytes: 0,
      reserveEntries: 0,
      ...this.view,
    };
    return {
      view,
      wallOffsetMs: this.wallOffsetMs,
      defaultTtlMs: 0,
      valueBytesMax: 1024 * 1024,
      ownsSlot: undefined,
      onSpannedSlots: undefined,
      scripts: undefined,
      watches: { register: () => 'stamp', stateOf: () => 'unchanged' },
      backlog: { fillsCache: false },
      wantsEvents: true,
      subscribers: () => 0,
      random: () => {
        this.#seed = (this.#seed * 48271) % 2147483647;
        return this.#seed / 2147483647;
      },
      looked: () => undefined,
      ...this.environment,
    };
  }

  #apply({ bytes, kind, first, second, ...spans }) {
    const key = binaryOf(bytes, spans.keyStart, spans.keyEnd);
    const argument = binaryOf(bytes, spans.argumentStart, spans.argumentEnd);
    const value = binaryOf(bytes, spans.valueStart, spans.valueEnd);
    const expireAtMs = first === 0 ? 0 : this.nowMs + first;
    const old = this.keys.get(key);
    if (kind === EffectKind.PUT) this.keys.set(key, { type: 'string', value, expireAtMs });
    else if (kind === EffectKind.UPDATE) old.value = value;
    else if (kind === EffectKind.PATCH) {
      const head = old.value.slice(0, first).padEnd(first, '\0');
      old.value = head + value + old.value.slice(first + value.length);
    } else if (kind === EffectKind.DELETE) this.keys.delete(key);
    else if (kind === EffectKind.EXPIRE) old.expireAtMs = expireAtMs;
    else if (kind === EffectKind.CREATE) {
      this.keys.set(key, {
        type: valueTypes[second],
        value: '',
        elements: new ModelMap(),
        expireAtMs,
      });
    } else if (kind === EffectKind.PUT_ELEMENT) old.elements.put(argument, value);
    else if (kind === EffectKind.DELETE_ELEMENTS) old.elements.deleteRange(first, second);
    else if (kind === EffectKind.COPY)
      this.keys.set(argument, { ...old, elements: old.elements?.fork() });
    else if (kind === EffectKind.LIBRARIES) this.libraries = decodeLibraries(value);
    else if (kind === EffectKind.FLUSH)
      for (const stored of this.keys.keys())
        if (databaseOfStored(stored) === first) this.keys.delete(stored);
  }
}

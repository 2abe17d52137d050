/** Keys without a log, a clock or a limit, for finding out what commands would store. */

import {
  type EffectList,
  encodeEffectList,
  INTEGER_MAX,
  initialSettings,
  type KeyView,
} from '@cashe/codec';
import { applyChanges } from './engine/effects.js';
import { Engine } from './engine/engine.js';
import { createKeyView } from './engine/key-view.js';
import { maintain } from './engine/upkeep.js';

export class ScratchKeys {
  readonly #engine: Engine = new Engine(
    { ...initialSettings, bytesMax: INTEGER_MAX, eviction: 'lru' },
    0,
  );

  /** What the keys count against `cache.max_bytes` in a new cluster. */
  get bytes(): number {
    return this.#engine.capacity.bytes;
  }

  /** The view is valid until the next change. */
  keyView(): KeyView {
    return createKeyView(this.#engine, 0);
  }

  apply(changes: readonly EffectList[]): void {
    for (const effects of changes) encodeEffectList(effects);
    applyChanges(this.#engine, changes);
    maintain(this.#engine);
  }
}

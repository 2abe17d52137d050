import { binaryOf, EffectKind, encodeEffectList } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { encodeEffect } from '../../../../core/codec/test/support/encode-effect.js';
import { Overlay } from '../../src/evaluate/overlay.js';
import { CollectionValue, copyOf, Draft, withExpiry } from '../../src/evaluate/values.js';
import { ModelMap } from '../support/model-server.js';

const keys = ['a', 'b'];
const actions = ['put', 'put', 'trim', 'expire', 'copy', 'delete', 'flush', 'save', 'undo', 'size'];
const step = fc.tuple(fc.constantFrom(...actions), fc.constantFrom(...keys), fc.nat(99));

it('returns to any savepoint, although collections are edited in place', () => {
  const property = fc.property(fc.array(step, { maxLength: 60, size: 'max' }), (steps) => {
    const overlay = new Overlay({ lookup: () => undefined, size: () => 0 });
    const state = () => ({
      contents: keys.map((key) => overlay.lookup(key, false)?.elements.range(0, Infinity)),
      count: overlay.effects.length,
    });
    const saved = [];
    const effects = [];
    for (const [action, key, number] of steps) {
      const value = overlay.lookup(key, false);
      const other = key === 'a' ? 'b' : 'a';
      const otherBefore = overlay.lookup(other, false)?.elements.range(0, Infinity);
      if (action === 'save') saved.push([overlay.savepoint(), state()]);
      else if (action === 'undo' && saved.length > 0) {
        saved.length = 1 + (number % saved.length);
        const [savepoint, expected] = saved.at(-1);
        overlay.rollBack(savepoint);
        expect(state()).toEqual(expected);
        effects.length = expected.count;
      } else if (action === 'size') {
        expect(overlay.size(0)).toBe(state().contents.filter(Boolean).length);
      } else if (action === 'flush') overlay.flush(number % 2);
      else if (value === undefined) {
        overlay.set(key, new CollectionValue('hash', new Draft(new ModelMap()), 0));
      } else if (action === 'copy') overlay.set(other, copyOf(value));
      else if (action === 'delete') overlay.set(key, null);
      else if (action === 'expire') overlay.set(key, withExpiry(value, number));
      else {
        const draft = overlay.editable(key, value);
        if (action === 'trim') draft.deleteRange(0, Math.min(1, draft.elements.size));
        else draft.put(`${number % 5}`, `${number}`);
        expect(overlay.lookup(other, false)?.elements.range(0, Infinity)).toEqual(otherBefore);
      }
      const effect = [EffectKind.PUT, key, '', 'value'.repeat(number), number, 0];
      overlay.record(...effect);
      effects.push(encodeEffect(...effect));
    }
    expect(binaryOf(encodeEffectList(overlay.effects))).toBe(effects.join(''));
  });
  fc.assert(property, { numRuns: 200 });
});

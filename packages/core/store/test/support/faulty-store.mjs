// A preload that imitates a bug: a shard's store throws on every entry with the word "poison".
import { Store } from '../../dist/store.js';

const { apply } = Store.prototype;
Store.prototype.apply = function (index, data, decoded) {
  if (Buffer.from(data).includes('poison')) throw new Error('a deliberate bug');
  return apply.call(this, index, data, decoded);
};

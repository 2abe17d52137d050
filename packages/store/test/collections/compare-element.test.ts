import { compareElement, entryBytes, writeEntry } from '../../src/collections/packed.js';

it.each([0, 95, 96, 97, 500])('orders elements with a common prefix of %i bytes', (length) => {
  const suffixes = ['', '\0', '\0\xff', 'a', 'aa', 'ab', '\x80', '\xff', '\xff\0'];
  const elements = suffixes.map((suffix) => '\xe9'.repeat(length) + suffix);
  for (const [at, stored] of elements.entries()) {
    const run = new Uint8Array(entryBytes(stored, 'value'));
    writeEntry(run, 0, stored, 'value');
    const order = elements.map((element) => Math.sign(compareElement(run, 0, element)));
    expect(order).toEqual(elements.map((_, other) => Math.sign(at - other)));
  }
});

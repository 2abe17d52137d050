// Tests what follows from an option's declaration, for every option in the table.
import { describe, expect, it } from '@jest/globals';
import { camelName } from '../../src/config/option.js';
import { optionKeys, optionSpecs, sectionOf } from '../../src/config/schema.js';
import { checkNames, sourceOf } from '../../src/embedding/option-source.js';

const embeddable = optionKeys.flatMap((key) => {
  const { embedded, replicated } = optionSpecs[key];
  const name = embedded ?? (replicated && camelName(key));
  return name ? [[name, key] as const] : [];
});

describe('an embedded option', () => {
  it.each(embeddable)('%s sets %s and nothing else', (name, key) => {
    const options = name.split('.').reduceRight((value, step) => ({ [step]: value }), 'given');
    checkNames(options);
    expect([...sourceOf(options)]).toEqual([
      [key, expect.objectContaining({ key: name, value: 'given' })],
    ]);
  });

  it("is not read from a method of the program's configuration object", () => {
    class Config {
      capacity() {}
    }
    expect(sourceOf(new Config()).size).toBe(0);
  });
});

it('gives each option a property of its own in the resolved options', () => {
  const topLevel = ['node', 'listen', 'cluster', 'access'];
  const taken = ['settings', 'access', 'tls', 'http', 'redis', 'raft', 'limits', 'log'];
  const paths = optionKeys.flatMap((key) => {
    const { field = camelName(key), replicated } = optionSpecs[key];
    if (field === false || replicated) return [];
    return [topLevel.includes(sectionOf(key)) ? field : `${sectionOf(key)}.${field}`];
  });
  const all = [...taken, ...paths];
  expect(all.filter((path, at) => all.indexOf(path) !== at)).toEqual([]);
});

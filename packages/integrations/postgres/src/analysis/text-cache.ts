import { LRUCache } from 'lru-cache';

const textsMax = 5_000;
const charactersMax = 4_000_000;
const charactersPerObject = 8;

/** A cache whose keys are the texts of queries. An object of a value counts as some characters. */
export function textCache<Value extends object>(
  objectsIn: (value: Value) => number,
): LRUCache<string, Value> {
  return new LRUCache<string, Value>({
    max: textsMax,
    maxSize: charactersMax,
    sizeCalculation: (value, text) => 1 + text.length + charactersPerObject * objectsIn(value),
  });
}

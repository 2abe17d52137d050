import { LRUCache } from 'lru-cache';

const textsMax = 5_000;
const charactersMax = 4_000_000;

/** A cache whose keys are the texts of queries. */
export function textCache<Value extends object>(): LRUCache<string, Value> {
  return new LRUCache<string, Value>({
    max: textsMax,
    maxSize: charactersMax,
    sizeCalculation: (_, text) => text.length + 1,
  });
}

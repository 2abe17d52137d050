// Checks that the fuzzer has a seed request for every route in the OpenAPI document. For gRPC, the
// types of `seedsOf` and `casesOf` enforce the same coverage.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { restSeeds } from '../src/fuzz/rest-seeds.js';

const file = join(__dirname, '../../../docs/openapi.json');

it('the fuzzer has a seed request for every route', () => {
  const { paths } = JSON.parse(readFileSync(file, 'utf8')) as { readonly paths: object };
  const left = Object.entries(paths).flatMap(([path, methods]) => {
    const target = new RegExp(`^${path.replace(/\{\w+\}/g, '[^/?]+')}(\\?|$)`);
    const isMet = (method: string): boolean =>
      restSeeds.some((seed) => seed.method.toLowerCase() === method && target.test(seed.target));
    return Object.keys(methods as object)
      .filter((method) => !isMet(method))
      .map((method) => `${method} ${path}`);
  });
  expect(left).toEqual([]);
});

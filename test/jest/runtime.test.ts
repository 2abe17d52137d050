import { expect, it, jest } from '@jest/globals';

const { remember } = require('./remember.cjs') as { remember(object: object): () => void };

it('restores shared globals that a test file changed', () => {
  const before = {
    changed: 1,
    deleted: 2,
    get lazy() {
      return 3;
    },
  };
  const globals: Record<string, unknown> = Object.defineProperties(
    {},
    Object.getOwnPropertyDescriptors(before),
  );
  const restore = remember(globals);
  Object.defineProperty(globals, 'lazy', { value: 4 });
  Object.assign(globals, { changed: 5, added: 6 });
  delete globals['deleted'];
  restore();
  expect(Object.getOwnPropertyDescriptors(globals)).toEqual(
    Object.getOwnPropertyDescriptors(before),
  );
});

it('rejects module mocks, because modules are shared between test files', () => {
  expect(() => jest.doMock('fastify', () => ({}))).toThrow('fastify may be loaded already');
});

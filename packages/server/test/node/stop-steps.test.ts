import { expect, it, jest } from '@jest/globals';
import { attemptStop } from '../../src/node/stop-steps.js';

it('logs a failed step of the shutdown in the words of every release', async () => {
  const error = jest.fn();
  await attemptStop({ error }, 'calls', async () => {});
  await attemptStop({ error }, 'storage', () => Promise.reject(new Error('disk gone')));
  expect(error.mock.calls).toEqual([
    ['could not close the storage', { error: 'disk gone' }],
    ['not storage closed', { error: 'disk gone' }],
  ]);
});

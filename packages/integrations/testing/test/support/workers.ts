// A test cluster for each test of stream consumers, with the errors that they report.
import type { Cashe, Commands } from '@cashe/client';
import { afterEach, beforeEach, expect, jest } from '@jest/globals';
import { TestCluster } from '../../src/index.js';

export const GROUP = 'g: %1';
let cluster: TestCluster;
let commands: Commands;
export const errors: unknown[] = [];
export const warnings: string[] = [];

export const member = (consumer, options = {}) => ({
  group: GROUP,
  consumer,
  onError: (error, id) => errors.push([error.code ?? error.message, id]),
  ...options,
});
export const add = (...bodies) =>
  Promise.all(bodies.map((body, at) => commands.xadd('jobs', `${at + 1}-0`, { body })));
export const take = async (entries) => (await entries.next()).value;
export const pendingCount = async () => (await commands.xpending('jobs', GROUP, {})).count;
export async function until(isDone) {
  for (let step = 0; step < 200 && !(await isDone()); step++) await cluster.advance(100);
  expect(await isDone()).toBe(true);
}

/** Passes a new cluster and a client of it to `use` before each test. */
export function withCluster(use: (cluster: TestCluster, cashe: Cashe) => void): void {
  beforeEach(() => {
    cluster = new TestCluster();
    const cashe = cluster.connect();
    ({ commands } = cashe);
    errors.length = 0;
    warnings.length = 0;
    jest
      .spyOn(process, 'emitWarning')
      .mockImplementation((text) => void warnings.push(String(text)));
    use(cluster, cashe);
  });
  afterEach(async () => {
    await cluster.close();
    jest.restoreAllMocks();
  });
}

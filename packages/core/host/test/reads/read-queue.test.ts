import { expect, it } from '@jest/globals';
import { hostConfig } from '../../src/host-config.js';
import { ReadQueue } from '../../src/reads/read-queue.js';

it('lets scans take turns with the reads behind them', () => {
  const source = { store: { appliedIndex: 0, spans: {} }, view: () => ({}) };
  const queue = new ReadQueue(hostConfig({}), source as never);
  const served: string[] = [];
  const push = (name: string): void => {
    const serve = () => {
      queue.budget.opsLeft = 0;
      served.push(name);
      return 'served' as const;
    };
    const origin = { principal: name, address: '' };
    const hasScans = name.startsWith('scan');
    queue.pushConfirmed({ origin, deadlineMs: 1, opCount: 1, hasScans, serve, fail: serve }, 0, 0);
  };
  for (const name of ['scan 1', 'scan 2', 'scan 3', 'scan 4']) push(name);
  for (let step = 1; step <= 4; step++) {
    push(`get ${step}`);
    queue.serve({ nowMs: () => 0 } as never);
  }
  expect(served).toEqual(['scan 1', 'scan 2', 'get 1', 'scan 3', 'get 2']);
});

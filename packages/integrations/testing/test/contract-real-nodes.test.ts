// Runs the cases of contract.test.ts against three real in-process nodes, to show that the
// in-memory cluster behaves like a real one.
import { connect } from '@cashe/client';
import { RestNodes } from '../../../server/test/frontends/rest/support/rest-nodes.js';
import { describeContract } from './support/contract.js';

describeContract('three nodes', async () => {
  const places = new RestNodes();
  const nodes = await places.three({ notifyKeyspaceEvents: 'KA' });
  const endpoints = nodes.map(({ clientAddress }) => clientAddress);
  return {
    connect: () => connect({ endpoints, timeoutMs: 60_000 }),
    pass: () => new Promise((resolve) => setImmediate(resolve)),
    close: () => places.stopAll(),
  };
});

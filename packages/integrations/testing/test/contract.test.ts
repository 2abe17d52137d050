// Runs the API contract against the in-memory cluster. contract-real-nodes.test.ts runs the same
// cases against real nodes.
import { TestCluster } from '../src/index.js';
import { describeContract } from './support/contract.js';

describeContract('a cluster in memory', async () => {
  const cluster = new TestCluster({ notifyKeyspaceEvents: 'KA' });
  return {
    connect: async () => cluster.connect(),
    pass: (ms) => cluster.advance(ms),
    close: () => cluster.close(),
  };
});

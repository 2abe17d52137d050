import { StatusResponse } from '@cashe/proto';
import { expect, it } from '@jest/globals';
import { statusText } from '../../../src/commands/cluster/cluster-text.js';

const MIB = 1024 * 1024;

/** The status of nodes, each given as its log format and the limit in MiB that it suggests. */
function textOf(...nodes: [format: number, mebibytes?: number][]): string {
  const members = nodes.map((_, i) => ({ nodeId: `n${i}` }));
  const reports = nodes.map(([formatVersionMax, mebibytes], i) => {
    const suggestedBytesMax = mebibytes && mebibytes * MIB;
    const response = StatusResponse.fromJSON({
      nodeId: `n${i}`,
      members,
      formatVersionMax,
      suggestedBytesMax,
    });
    return { nodeId: `n${i}`, clientAddress: '', response };
  });
  return statusText(reports, { moves: '', showsReplicas: false });
}

it('suggests the lowest of the higher limits, once all members are upgraded', () => {
  const command = 'run cashe config set cache.max_bytes 465MiB\n';
  expect(textOf([18, 500], [18, 465], [18])).toContain(`the nodes can hold more: ${command}`);
  expect(textOf([18, 465], [17])).toContain(`once all members are upgraded, ${command}`);
  expect(textOf([18], [18])).not.toContain('hold more');
});

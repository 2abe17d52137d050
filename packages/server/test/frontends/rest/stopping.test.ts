// A stopping node responds to in-flight REST calls with an outcome, and a call that cannot complete
// ends by its deadline. Uses three real nodes, two of which stop.
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import type { RunningNode } from '../../../src/index.js';
import { RestNodes, sendRequest } from './support/rest-nodes.js';

const nodes = new RestNodes();
let last: RunningNode;

beforeEach(async () => {
  const all = await nodes.three({ drainMs: 300 });
  await Promise.all(all.slice(1).map((node) => node.stop()));
  last = all[0] as RunningNode;
});
afterEach(() => nodes.stopAll());

/** Whether the node's in-flight call count is above zero. */
async function isInFlight(): Promise<boolean> {
  const { text } = await sendRequest(last, 'GET', '/metrics');
  return /^cashe_unary_calls_in_flight [1-9]/m.test(text);
}

describe('without a majority', () => {
  it('calls end by their deadline, each with its outcome', async () => {
    const timeout = { 'cashe-timeout-ms': '300' };
    const [read, write, members, health] = await Promise.all([
      sendRequest(last, 'GET', '/v1/keys/k', { headers: timeout }),
      sendRequest(last, 'PUT', '/v1/keys/k', { body: 'v', headers: timeout }),
      sendRequest(last, 'GET', '/v1/cluster/members', { headers: timeout }),
      sendRequest(last, 'GET', '/v1/cluster'),
    ]);
    expect([read.status, read.json]).toMatchObject([504, { code: 'DEADLINE_EXCEEDED' }]);
    expect(read.headers.get('cashe-outcome')).toBe('not_committed');
    expect([500, 504]).toContain(write.status);
    const unknown = write.status === 500;
    expect(write.json).toMatchObject({ code: unknown ? 'UNKNOWN_OUTCOME' : 'DEADLINE_EXCEEDED' });
    expect(write.headers.get('cashe-outcome')).toBe(unknown ? 'unknown' : 'not_committed');
    expect([503, 504]).toContain(members.status);
    expect(health.status).toBe(200);
  });

  it('a stopping node responds to the calls that are waiting', async () => {
    const waiting = sendRequest(last, 'PUT', '/v1/keys/k?timeout=60000', { body: 'v' });
    while (!(await isInFlight()));
    await last.stop();
    const response = await waiting;
    expect([response.status, response.json]).toMatchObject([503, { code: 'UNAVAILABLE' }]);
    expect(response.headers.get('cashe-outcome')).toBe('unknown');
    expect(response.headers.get('connection')).toBe('close');
    await expect(sendRequest(last, 'GET', '/v1/cluster')).rejects.toThrow();
  });
});

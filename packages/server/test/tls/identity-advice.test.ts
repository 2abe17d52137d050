// A node that its peers' rules reject logs a rule, with which it gets in.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '@cashe/bench';
import { afterAll, afterEach, expect, it } from '@jest/globals';
import type { EmbeddedNodeOptions, RunningNode } from '../../src/index.js';
import { MemoryLogger } from '../rpc/support/nodes.js';
import { Place } from '../support/access-node.js';
import { TestCa, TestPairFiles } from '../support/certificates.js';
import { until } from '../support/until.js';

const ca = new TestCa();
const place = new Place();
const directory = mkdtempSync(join(tmpdir(), 'cashe-identity-advice-'));
afterEach(() => place.end());
afterAll(() => rmSync(directory, { recursive: true }));

const FIRST = 'node/n0=uri:spiffe://cashe/node/n0';
const pairs = {
  n0: ca.node('n0'),
  // The common name comes first, but is not the name that the node's rules use.
  n1: ca.issue([], { commonNames: ['db'], dns: ['n1.test'], usages: ['serverAuth', 'clientAuth'] }),
};

function start(
  id: keyof typeof pairs,
  identities: readonly string[] | undefined,
  options: EmbeddedNodeOptions,
): Promise<RunningNode> {
  const { certFile, keyFile, caFile } = new TestPairFiles(directory, id, ca.cert, pairs[id]);
  const tls = { cert: certFile, key: keyFile, ca: caFile, ...(identities && { identities }) };
  return place.start({ id, tls, ...options });
}

const peersRules = {
  'have no rule for it': [FIRST],
  'have only the built-in rules': undefined,
  'take it for a client': [FIRST, 'client/NAME=cn:db'],
};
const cases = ['joining node', 'initial member'].flatMap((role) =>
  Object.entries(peersRules).map(([title, rules]) => ({ role, title, rules })),
);

it.each(cases)('a $role whose peers $title', async ({ role, rules }) => {
  const addresses = (await freePorts(4)).map((port) => `127.0.0.1:${port}`);
  const founders = ['n0', 'n1'].map((id, at) => ({
    id,
    client: addresses[at]!,
    raft: addresses[at + 2]!,
  }));
  const [first, second] = founders.map(({ client, raft }) => ({
    listen: client,
    raftListen: raft,
    ...(role === 'initial member' && { founders }),
  }));
  const peer = await start('n0', rules, first!);
  const log = new MemoryLogger();
  const seed = role === 'joining node' && { join: peer.clientAddress };
  const ownRules = [FIRST, 'node/<name>=dns:<name>.test'];
  const node = await start('n1', ownRules, { ...second, ...seed, log });
  const advised = () => /the rule \\"(.*?)\\" would accept it/.exec(log.lines.join('\n'))?.[1];
  await until(() => advised() !== undefined, 'advice');
  expect(advised()).toBe('node/n1=dns:n1.test');

  await peer.stop();
  await start('n0', [FIRST, advised()!], first!);
  await node.ready;
});

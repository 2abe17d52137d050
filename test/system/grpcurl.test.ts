// What grpcurl shows of a node that it knows only by reflection.
import { spawnSync } from 'node:child_process';
import { ClusterProcess } from '@cashe/bench';

let cluster: ClusterProcess;
beforeAll(async () => {
  cluster = await ClusterProcess.start({ size: 1 });
});
afterAll(() => cluster?.stop('kill'));

function grpcurl(words: string, request?: object): string {
  const data = request ? ['-d', JSON.stringify(request)] : [];
  const args = ['-plaintext', ...data, cluster.endpoints[0], ...words.split(' ')];
  const { stdout, stderr } = spawnSync('grpcurl', args, { encoding: 'utf8' });
  return stdout + stderr;
}

it.each([
  ['KV', /\/\/ Get reads one key\.\n +rpc Get /],
  ['Lists.Pop', /\/\/ Pop removes .*rpc Pop /s],
  ['SortedSetsCountRequest', /\/\/ The lowest score.*\n +optional double min = 2/],
])('describes %s with its comments', (name, text) => {
  expect(grpcurl(`describe cashe.v1.${name}`)).toMatch(text);
});

it('reports a name that does not exist', () => {
  expect(grpcurl('describe cashe.v1.KVs')).toContain('Symbol not found');
});

it('makes typed calls, and prints the reason of an error', () => {
  const pushed = grpcurl('cashe.v1.Lists/Push', { key: 'k', elements: ['/w=='] });
  expect(JSON.parse(pushed)).toEqual({ length: '1' });
  expect(grpcurl('cashe.v1.Hashes/Get', { key: 'k' })).toMatch(/"reason": +"WRONGTYPE"/);
});

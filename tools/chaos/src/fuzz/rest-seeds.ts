/** Valid REST and metrics requests, used as the fuzzer's seed corpus. */

/**
 * A valid request for the fuzzer to mutate. It must not harm the cluster, even after a small
 * mutation.
 */
export interface HttpSeed {
  readonly method: string;
  readonly target: string;
  /** JSON, unless `isRaw` is set. */
  readonly body?: string;
  readonly isRaw?: boolean;
  /** Extra header lines. */
  readonly headers?: readonly string[];
}

const key = '/v1/keys/fuzz%2Fkey';
const entry = JSON.stringify({ key: 'fuzz/key', value: 'value' });
const set = { op: 'set', key: 'fuzz/key', value: 'dmFsdWU=', ttl_ms: 60_000, tags: ['fuzz/tag'] };
const batch = JSON.stringify({
  ops: [
    { ...set, if_revision: 7, return_previous: true },
    { op: 'get', key: 'fuzz/key' },
    { op: 'has', key: 'fuzz/key' },
    { op: 'ttl', key: 'fuzz/key' },
    { op: 'getAndTouch', key: 'fuzz/key', no_ttl: true },
    { op: 'delete', key: 'fuzz/key' },
  ],
  consistency: 'linearizable',
});
const commands = JSON.stringify({
  transaction: [['HSET', 'fuzz/hash', 1, { base64: '/w==' }]],
  database: 1,
});
const transaction = JSON.stringify({
  if: [{ key: '{fuzz}key', exists: false, revision: 0, version: 0 }],
  then: [set, { op: 'increment', key: '{fuzz}count', by: '2', max: 9, renew_ttl: true }].map(
    (op) => ({ ...op, key: op.key.replace('fuzz/', '{fuzz}') }),
  ),
  else: [{ op: 'get', key: '{fuzz}key' }],
});
const policy = {
  roles: [
    { name: 'all', grants: ['read', 'write', 'admin'].map((verb) => ({ verb, prefix: '' })) },
  ],
  bindings: [{ principal: '*', role: 'all' }],
  tokens: [],
};
const nobody = '/v1/cluster/members/nobody';
const counting = 'by=2&initial=-1&min=-9&max=9223372036854775807';
const range = 'prefix=fuzz/&start=fuzz/a&end=fuzz0&limit=9';

const keySeeds: readonly HttpSeed[] = [
  { method: 'GET', target: key },
  { method: 'GET', target: `${key}?consistency=stale&timeout=500` },
  { method: 'HEAD', target: key },
  { method: 'PUT', target: `${key}?ttl=60000`, body: 'value', isRaw: true },
  {
    method: 'PUT',
    target: `${key}?keep_ttl&return_previous`,
    body: 'value',
    isRaw: true,
    headers: ['If-Match: "7"', 'Cashe-Tags: fuzz, front%20page'],
  },
  { method: 'DELETE', target: `${key}?return_previous` },
  { method: 'GET', target: `${key}/ttl` },
  { method: 'POST', target: `${key}/touch?ttl=60000` },
  { method: 'POST', target: `${key}/get-and-touch?no_ttl` },
  {
    method: 'POST',
    target: `/v1/keys/fuzz%2Fcount/increment?${counting}&ttl=60000&renew_ttl`,
  },
  { method: 'GET', target: `/v1/keys?${range}&delimiter=/&keys_only` },
  { method: 'GET', target: `/v1/count?${range}` },
  { method: 'DELETE', target: '/v1/keys?prefix=fuzz/clear/' },
  {
    method: 'GET',
    target: '/v1/watch?prefix=fuzz/&start=fuzz/a&previous_values',
    headers: ['Last-Event-ID: 1.7.1'],
  },
  { method: 'GET', target: '/v1/subscribe?channel=a&channel_base64=%2Fw%3D%3D&pattern=fuzz/*' },
  { method: 'POST', target: '/v1/batch', body: batch },
  { method: 'POST', target: '/v1/transaction', body: transaction },
  { method: 'POST', target: '/v1/execute', body: commands },
  { method: 'POST', target: '/v1/tags/fuzz/invalidate' },
];

const clusterSeeds: readonly HttpSeed[] = [
  { method: 'GET', target: '/v1/cluster' },
  { method: 'GET', target: '/v1/cluster/members' },
  {
    method: 'POST',
    target: '/v1/cluster/members?timeout=500',
    body: JSON.stringify({ node_id: 'nobody', raft_address: '127.0.0.1:1' }),
  },
  { method: 'DELETE', target: nobody },
  ...['readmit', 'cordon', 'uncordon'].map((action) => {
    return { method: 'POST', target: `${nobody}/${action}` };
  }),
  {
    method: 'POST',
    target: '/v1/cluster/move',
    body: JSON.stringify({ group: 7, from: 'nobody', to: 'nobody' }),
  },
  {
    method: 'POST',
    target: '/v1/cluster/split',
    body: JSON.stringify({ group: 99, into: 1 }),
  },
  { method: 'POST', target: '/v1/cluster/split/plan', body: JSON.stringify({ group: 0 }) },
  { method: 'POST', target: '/v1/cluster/merge', body: JSON.stringify({ group: 99, into: 98 }) },
  { method: 'POST', target: '/v1/cluster/cancel', body: '{}' },
  {
    method: 'POST',
    target: '/v1/cluster/transfer',
    body: JSON.stringify({ group: 7, node_id: 'nobody' }),
  },
  { method: 'GET', target: '/v1/cluster/overview?history_seconds=2&samples' },
  { method: 'POST', target: '/v1/cluster/backup' },
  { method: 'GET', target: '/v1/describe?key=fuzz' },
  { method: 'GET', target: '/console/main.js' },
  { method: 'GET', target: '/v1/cluster/settings' },
  {
    method: 'PATCH',
    target: '/v1/cluster/settings',
    body: JSON.stringify({ session_bytes_max: 2 ** 26 }),
  },
  { method: 'GET', target: '/v1/cluster/access' },
  {
    method: 'PUT',
    target: '/v1/cluster/access',
    body: JSON.stringify({ policy, expected_revision: 2 ** 40 }),
  },
];

const otherSeeds: readonly HttpSeed[] = [
  { method: 'GET', target: '/v1/openapi.json' },
  { method: 'OPTIONS', target: '*' },
  { method: 'GET', target: '/nothing' },
  { method: 'POST', target: '/api/v1/key/fuzz/value' },
  { method: 'POST', target: '/api/v1/key/fuzz/value/value' },
  { method: 'GET', target: '/api/v1/key/fuzz' },
  { method: 'DELETE', target: '/api/v1/key/fuzz' },
  { method: 'DELETE', target: '/api/v1/node/nobody' },
  { method: 'POST', target: '/store', body: entry },
  { method: 'GET', target: '/store/fuzz' },
  { method: 'HEAD', target: '/store/fuzz' },
  { method: 'POST', target: '/leave', body: JSON.stringify({ id: 'nobody' }) },
  { method: 'GET', target: '/health' },
  { method: 'POST', target: '/put', body: entry },
  { method: 'GET', target: '/get/fuzz' },
];

export const restSeeds: readonly HttpSeed[] = [...keySeeds, ...clusterSeeds, ...otherSeeds];

export const metricsSeeds: readonly HttpSeed[] = [
  { method: 'GET', target: '/metrics' },
  { method: 'GET', target: '/livez' },
  { method: 'GET', target: '/readyz?verbose' },
  { method: 'HEAD', target: '/metrics' },
  { method: 'GET', target: '/nothing' },
];

// grpc-js checks one name for all its addresses, so every node's certificate must have that name.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { KVClient, SetRequest } from '@cashe/proto';
import { credentials, Metadata } from '@grpc/grpc-js';
import { afterAll, expect, it } from '@jest/globals';
import { responseOf } from '../../packages/server/test/support/api-fixture.js';
import { ByHand } from './support/by-hand.js';
import { casheCommand, repositoryRoot } from './support/server-process.js';

const ids = ['a', 'b', 'c'];
const textOf = (path: string): string => readFileSync(join(repositoryRoot, path), 'utf8');
let hand: ByHand;
afterAll(() => hand?.end());

it("a client with the manual's setup survives a node of a cluster from cashe init", async () => {
  hand = await ByHand.plan(...ids);
  const at = (path: string): string => join(hand.directory, 'cluster', path);
  const init = ['init', ...ids.map((id) => `${id}=${id}.example`), '--no-program'];
  execFileSync(process.execPath, [casheCommand, ...init, `--dir=${at('.')}`]);
  const tls = { ca: at('ca.crt'), cert: at('hosts/<id>/node.crt'), key: at('hosts/<id>/node.key') };
  const file = hand.founders('cashe.json', ids, {}, { tls });
  const nodes = ids.map((id) => hand.start(id, file));
  await Promise.all(nodes.map((node) => node.logged('serving')));

  const option = 'grpc.ssl_target_name_override';
  const row = new RegExp(`^\\| \`${option}\`[^|]*\\| \`(.+?)\``, 'm');
  const [ca, key, cert] = ['ca.crt', 'admin/ops.key', 'admin/ops.crt'].map((name) =>
    readFileSync(at(name)),
  );
  const kv = new KVClient(`ipv4:${hand.endpoints(...ids)}`, credentials.createSsl(ca, key, cert), {
    [option]: row.exec(textOf('docs/guides/grpc.md'))?.[1],
    'grpc.service_config': textOf('proto/grpc-service-config.json'),
    'grpc.enable_http_proxy': 0,
  });
  const write = (name: string) => {
    const metadata = new Metadata({ waitForReady: true });
    metadata.set('idempotency-key', name);
    const options = { deadline: Date.now() + 80_000 };
    return responseOf((done) => kv.set(SetRequest.create({ key: name }), metadata, options, done));
  };
  try {
    const before = await write('before');
    await nodes[0].kill();
    expect((await write('after')).revision).toBeGreaterThan(before.revision);
  } finally {
    kv.close();
  }
});

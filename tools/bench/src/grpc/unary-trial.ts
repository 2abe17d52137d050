/** One case of unary calls on one cluster. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client } from '@grpc/grpc-js';
import { encodeKey, encodePut } from '../clients/etcd-client.js';
import { channelOptions, unaryCall } from '../clients/unary-call.js';
import { clientCredentialsOf } from '../common/certificates.js';
import { filled } from '../load/filled.js';
import { CountedRuns } from '../port/counted-runs.js';
import { totalOf } from '../port/redis-benchmark.js';
import type { Trial } from '../rounds/trial.js';
import type { UnaryCase } from './cases.js';
import type { Contender } from './contenders.js';
import { h2load } from './h2load.js';

const PREFIX_BYTES = 5;
/** With fewer calls for each that is in flight, a run would mostly measure its start and end. */
const CALLS_PER_STREAM_MIN = 3;

/** Writes the request to a file in `dir`. */
export function unaryTrial(contender: Contender, one: UnaryCase, dir: string): Trial {
  const { valueBytes, connections, streams, isSpread } = one.load;
  const [key, value] = [`bench:${valueBytes}`, Buffer.from(filled(valueBytes))];
  // The key and the value have the same field numbers in Cashe and in etcd.
  const requests = { set: encodePut({ key, value }), get: encodeKey(key) };
  const method = one.op === 'set' ? 'set' : 'get';
  const requestFile = join(dir, one.name);
  writeFileSync(requestFile, withPrefix(requests[method]));

  const scheme = contender.certsDir === undefined ? 'http' : 'https';
  const probe = async (address: string): Promise<{ url: string; responseBytes: number }> => {
    const send = (name: 'set' | 'get'): Promise<Buffer> =>
      callOnce(contender, address, contender.paths[name], requests[name]);
    const responses = { set: await send('set'), get: await send('get') };
    if (!responses.get.includes(value)) throw new Error(`${address} returned a wrong value`);
    const url = `${scheme}://${address}${contender.paths[method]}`;
    return { url, responseBytes: PREFIX_BYTES + responses[method].length };
  };

  let targets: Awaited<ReturnType<typeof probe>>[] = [];
  const countMin = CALLS_PER_STREAM_MIN * connections * streams * (isSpread ? 3 : 1);
  const runs = new CountedRuns(countMin, async (count) => {
    const load = { requestFile, connections, streams, calls: Math.ceil(count / targets.length) };
    return totalOf(await Promise.all(targets.map((target) => h2load({ ...load, ...target }))));
  });
  return {
    caseName: one.name,
    system: contender.name,
    servers: contender.servers,
    prepare: async () => {
      const addresses = await contender.prepare(one.op === 'lease');
      targets = await Promise.all(addresses.slice(0, isSpread ? undefined : 1).map(probe));
    },
    run: (seconds) => runs.run(seconds),
  };
}

function withPrefix(message: Buffer): Buffer {
  const framed = Buffer.concat([Buffer.alloc(PREFIX_BYTES), message]);
  framed.writeUInt32BE(message.length, 1);
  return framed;
}

function callOnce(
  { certsDir }: Contender,
  address: string,
  path: string,
  request: Buffer,
): Promise<Buffer> {
  const client = new Client(address, clientCredentialsOf(certsDir), channelOptions);
  const same = (bytes: Buffer): Buffer => bytes;
  return unaryCall<Buffer>((done) =>
    client.makeUnaryRequest(path, same, same, request, done),
  ).finally(() => client.close());
}

/** `npm run bench -- keyed`: what an idempotency key adds to the cost of a unary write. */
import { randomUUID } from 'node:crypto';
import { type ClientHttp2Session, connect, type IncomingHttpHeaders } from 'node:http2';
import { tmpdir } from 'node:os';
import { SetRequest } from '@cashe/proto';
import { HashesIncrementRequest } from '@cashe/proto/data';
import { ClusterProcess } from '../cluster/cluster-process.js';
import { parseCommand, runCommand, wholeNumber } from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import { grouped, markdownTable } from '../common/table.js';
import { mainThreadMicros } from '../common/thread-time.js';
import { profile } from '../rounds/profile.js';
import { median, ratiosOf } from '../rounds/ratios.js';

const usage = `usage: npm run bench -- keyed [options]

Measures the main threads' CPU time per unary gRPC write, summed over three nodes, with and without
an idempotency key. The connections are spread over the nodes, and the cases alternate in rounds.

  --shards N        default 3
  --connections N   with one call in flight each; default 50
  --calls N         per case and round; default 5000
  --rounds N        default 5, after one that warms up
  --profile DIR     after the rounds, profiles one node under keyed calls`;

const KEY_COUNT = 1000;
const value = Buffer.alloc(64);
const requests: Record<string, (key: string) => Uint8Array> = {
  'KV/Set': (key) => SetRequest.encode(SetRequest.create({ key, value })).finish(),
  'Hashes/Increment': (key) =>
    HashesIncrementRequest.encode(HashesIncrementRequest.create({ key, delta: '1' })).finish(),
};

/** Uses node:http2 directly, because grpc-js would take more CPU time than the nodes. */
function call(session: ClientHttp2Session, method: string, isKeyed: boolean): Promise<void> {
  const message = requests[method]!(`${method}:${Math.floor(Math.random() * KEY_COUNT)}`);
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  const stream = session.request({
    ':method': 'POST',
    ':path': `/cashe.v1.${method}`,
    'content-type': 'application/grpc',
    'grpc-timeout': '60S',
    te: 'trailers',
    ...(isKeyed && { 'idempotency-key': randomUUID() }),
  });
  return new Promise((resolve, reject) => {
    const settle = ({ 'grpc-status': status, 'grpc-message': text }: IncomingHttpHeaders): void => {
      if (status === '0') resolve();
      else if (status !== undefined) reject(new Error(`${method} failed: ${text}`));
    };
    stream.on('response', settle).on('trailers', settle).on('error', reject);
    stream.resume().end(Buffer.concat([prefix, message]));
  });
}

async function run(args: readonly string[]): Promise<number> {
  const options = {
    shards: { type: 'string', default: '3' },
    connections: { type: 'string', default: '50' },
    calls: { type: 'string', default: '5000' },
    rounds: { type: 'string', default: '5' },
    profile: { type: 'string' },
    help: { type: 'boolean', default: false },
  } as const;
  const { values } = parseCommand({ args: [...args], options });
  process.stdout.write(`${values.help ? usage : machineText(describeMachine(tmpdir()))}\n`);
  if (values.help) return 0;
  const shards = wholeNumber('shards', values.shards, 1, 64);
  const length = wholeNumber('connections', values.connections, 1, 1000);
  const calls = wholeNumber('calls', values.calls, 1, 1_000_000);
  const rounds = wholeNumber('rounds', values.rounds, 1, 99);
  const cluster = await ClusterProcess.start({ args: [`--groups=${shards}`] });
  const sessions = Array.from({ length }, (_, at) =>
    connect(`http://${cluster.endpoints[at % 3]}`),
  );
  const micros = (): number => cluster.nodes.reduce((sum, node) => sum + mainThreadMicros(node), 0);
  const measure = async (method: string, isKeyed: boolean): Promise<number> => {
    const before = micros();
    let left = calls;
    const repeat = async (session: ClientHttp2Session): Promise<void> => {
      while (left-- > 0) await call(session, method, isKeyed);
    };
    await Promise.all(sessions.map(repeat));
    return (micros() - before) / calls;
  };
  const rows = [['µs per call', 'Without a key', 'With a key', 'Ratio']];
  try {
    for (const method of Object.keys(requests)) {
      const plain: number[] = [];
      const keyed: number[] = [];
      for (const isKeyed of [false, true]) await measure(method, isKeyed);
      for (let round = 0; round < rounds; round++) {
        plain.push(await measure(method, false));
        keyed.push(await measure(method, true));
      }
      const ratio = ratiosOf(keyed, plain).median.toFixed(2);
      rows.push([`\`${method}\``, grouped(median(plain)), grouped(median(keyed)), ratio]);
      if (values.profile === undefined) continue;
      const trial = {
        caseName: method,
        system: 'keyed',
        servers: cluster,
        run: () => measure(method, true),
      };
      process.stdout.write(`${await profile(trial, 0, values.profile)}\n\n`);
    }
  } finally {
    for (const session of sessions) session.destroy();
    await cluster.stop('kill');
  }
  process.stdout.write(`${markdownTable(rows)}\n`);
  return 0;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('keyed', usage, () => run(args));
}

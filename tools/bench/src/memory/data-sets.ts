/** The data sets whose memory is measured. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { openClient } from '../clients/load-clients.js';
import { hostAndPort, withRedis } from '../clients/redis-client.js';
import { filled } from '../load/filled.js';
import { addElements, forEachIndex, twelveDigits, value64 } from '../port/fill.js';

interface Target {
  readonly redisEndpoint: string;
  /** Cashe's gRPC addresses, or undefined if the target is a Redis server. */
  readonly sdkEndpoints: readonly string[] | undefined;
  /** Receives the connections that must stay open until the measurement is done. */
  readonly sockets: Socket[];
}

interface DataSet {
  readonly count: number;
  load(target: Target, count: number): Promise<unknown>;
}

export const dataSetNames = ['strings', 'hashes', 'sorted-set', 'connections'] as const;
export type DataSetName = (typeof dataSetNames)[number];

const writesInFlight = 1_000;
const connectsInFlight = 50;
const fields = ['name', 'email', 'city', 'plan', 'seen'];

/** Returns a key of 12 bytes. */
const keyOf = (index: number): string => `key:${String(index).padStart(8, '0')}`;

export const dataSets: Readonly<Record<DataSetName, DataSet>> = {
  strings: { count: 3_000_000, load: loadStrings },
  hashes: {
    count: 1_000_000,
    load: ({ redisEndpoint }, count) =>
      withRedis(redisEndpoint, (redis) =>
        forEachIndex(count, writesInFlight, (index) => {
          const pairs = fields.flatMap((field) => [field, `v${twelveDigits(index)}`]);
          return redis.hset(keyOf(index), ...pairs);
        }),
      ),
  },
  'sorted-set': {
    count: 1_000_000,
    load: ({ redisEndpoint }, count) =>
      withRedis(redisEndpoint, (redis) =>
        // The multiplier scatters the scores, so that they do not arrive in sorted order.
        addElements(redis, ['ZADD', 'scores'], count, (index) => [
          String((index * 7_919) % 1_000_003),
          keyOf(index),
        ]),
      ),
  },
  connections: { count: 5_000, load: openConnections },
};

async function loadStrings({ redisEndpoint, sdkEndpoints }: Target, count: number): Promise<void> {
  if (sdkEndpoints === undefined) {
    return withRedis(redisEndpoint, (redis) =>
      addElements(redis, ['MSET'], count, (index) => [keyOf(index), value64]),
    );
  }
  const client = await openClient('sdk', sdkEndpoints);
  const value = filled(value64.length);
  try {
    await forEachIndex(count, writesInFlight, (index) => client.set(keyOf(index), value));
  } finally {
    await client.close();
  }
}

/** Each connection runs one GET, so that the server allocates whatever a used connection keeps. */
function openConnections({ redisEndpoint, sockets }: Target, count: number): Promise<void> {
  return forEachIndex(count, connectsInFlight, async () => {
    const socket = connect(hostAndPort(redisEndpoint));
    sockets.push(socket);
    socket.write('*2\r\n$3\r\nGET\r\n$6\r\nabsent\r\n');
    const reply = String((await once(socket, 'data'))[0]);
    if (reply !== '$-1\r\n') throw new Error(`unexpected reply to GET: ${JSON.stringify(reply)}`);
  });
}

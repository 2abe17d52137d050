import { once } from 'node:events';
import { createServer } from 'node:net';
import { networkInterfaces } from 'node:os';
import { describe, expect, it } from '@jest/globals';
import { firstTakenPort, redisPorts, restPorts } from '../../src/dev-cluster/ports.js';

const hasIpv6 = Object.values(networkInterfaces())
  .flat()
  .some((one) => one?.address === '::1');

describe('firstTakenPort', () => {
  it.each(['0.0.0.0', ...(hasIpv6 ? ['::', '::1'] : [])])('finds a server on %s', async (host) => {
    const server = createServer((socket) => socket.destroy()).listen(0, host);
    await once(server, 'listening');
    const { port } = server.address();
    try {
      expect(await firstTakenPort([port])).toBe(port);
    } finally {
      server.close();
    }
  });
});

describe('redisPorts', () => {
  it('counts up from a chosen port', async () => {
    expect(await redisPorts({ basePort: 3000, nodes: 2, redisPort: 7000 })).toEqual([7000, 7001]);
  });

  it('takes the usual port only while it is free', async () => {
    const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address();
    const options = { basePort: 3000, nodes: 1 };
    const whileBusy = await redisPorts(options, port);
    await once(server.close(), 'close');
    expect(whileBusy).toEqual([expect.any(Number)]);
    expect(whileBusy).not.toContain(port);
    expect(await redisPorts(options, port)).toEqual([port]);
  });
});

describe('restPorts', () => {
  it('counts up from a chosen port', async () => {
    expect(await restPorts({ basePort: 3000, nodes: 2, restPort: 7000 }, [])).toEqual([7000, 7001]);
  });

  it('takes the usual port only if it is neither busy nor reserved', async () => {
    const options = { basePort: 3000, nodes: 1 };
    const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address();
    const whileBusy = await restPorts(options, [], port);
    await once(server.close(), 'close');
    expect(whileBusy).toEqual([expect.any(Number)]);
    expect(whileBusy).not.toEqual([port]);
    expect(await restPorts(options, [port], port)).not.toEqual([port]);
    expect(await restPorts(options, [], port)).toEqual([port]);
  });
});

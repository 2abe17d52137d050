import { once } from 'node:events';
import { createServer } from 'node:net';
import { networkInterfaces } from 'node:os';
import { describe, expect, it } from '@jest/globals';
import { firstTakenPort } from '../../src/dev-cluster/ports.js';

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

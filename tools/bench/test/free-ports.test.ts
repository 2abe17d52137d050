import { expect, it } from '@jest/globals';
import { freePorts } from '../src/cluster/free-ports.js';

it('does not return a port again while its first user has yet to bind it', async () => {
  const ports = [];
  for (let round = 0; round < 50; round += 1) {
    ports.push(...(await Promise.all([freePorts(8), freePorts(4)])).flat());
  }
  expect(new Set(ports).size).toBe(600);
});

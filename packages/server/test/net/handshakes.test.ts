// A connection that was reset before the node examined it has no address. If it were counted, it
// would collide with others like it and its quota would never be released.
import { Socket } from 'node:net';
import { expect, it } from '@jest/globals';
import { Handshakes } from '../../src/net/handshakes.js';

it('a closed connection does not begin a handshake', () => {
  const limits = { handshakesInFlightMax: 10, handshakesBurstMax: 10, handshakesPerSecondMax: 1 };
  const handshakes = new Handshakes(limits);
  for (const socket of [new Socket(), new Socket()]) {
    expect(handshakes.begin(socket)).toBe(false);
    socket.emit('close');
  }
  expect(handshakes.count).toBe(0);
});

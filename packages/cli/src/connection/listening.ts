/** Probes the endpoints, so that a command fails immediately if all of them refuse connections. */
import { connect, type Socket } from 'node:net';
import { errorCode, parseAddress } from '@cashe/server/calls';
import { CommandError, exitCodes } from '../program/exit-codes.js';

/** If the probe is inconclusive after this time, the command proceeds with its normal timeout. */
const PROBE_MS = 300;

/** Rejects with a CommandError when every endpoint refuses connections. */
export function requireListener(endpoints: readonly string[]): Promise<void> {
  return new Promise((resolve, reject) => {
    const sockets: Socket[] = [];
    const end = (settle: () => void): void => {
      clearTimeout(timer);
      for (const socket of sockets) socket.destroy();
      settle();
    };
    const timer = setTimeout(() => end(resolve), PROBE_MS);
    let refused = 0;
    const onError = (error: Error): void => {
      if (errorCode(error) !== 'ECONNREFUSED') end(resolve);
      else if (++refused === endpoints.length) end(() => reject(noEndpointError(endpoints)));
    };
    for (const endpoint of endpoints) {
      const parsed = parseAddress(endpoint, 'dial');
      if (!parsed.ok) continue;
      const { host, port } = parsed.address;
      const socket = connect({ host: host || 'localhost', port });
      socket.once('connect', () => end(resolve)).on('error', onError);
      sockets.push(socket);
    }
  });
}

function noEndpointError(endpoints: readonly string[]): CommandError {
  const where = endpoints.join(', ');
  const message = `${where}: connection refused; no node listens there`;
  return new CommandError(exitCodes.unavailable, message);
}

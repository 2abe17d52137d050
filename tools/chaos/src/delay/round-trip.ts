/** Calibration: measures the round-trip time through the delaying proxy to an echo server. */
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { freePorts } from '@cashe/bench';
import { TcpProxy } from '../proxy/tcp-proxy.js';
import { Wire } from '../proxy/wire.js';

const trips = 51;

/** Returns the median. */
export async function roundTripMs(delayMs: number): Promise<number> {
  const [port = 0, targetPort = 0] = await freePorts(2);
  const [there, back] = [new Wire(), new Wire()];
  there.delay(delayMs);
  back.delay(delayMs);
  const proxy = new TcpProxy({ port, targetPort, there, back });
  const echo = createServer((socket) => socket.setNoDelay(true).pipe(socket));
  echo.listen(targetPort, '127.0.0.1');
  await once(echo, 'listening');
  await proxy.open();
  const socket = connect(port, '127.0.0.1').setNoDelay(true);
  try {
    return await medianTripMs(socket);
  } finally {
    socket.destroy();
    await proxy.refuse();
    echo.close();
  }
}

async function medianTripMs(socket: Socket): Promise<number> {
  const times: number[] = [];
  for (let trip = 0; trip < trips; trip += 1) {
    const startMs = performance.now();
    socket.write('x');
    await once(socket, 'data');
    times.push(performance.now() - startMs);
  }
  return times.toSorted((a, b) => a - b)[(trips - 1) / 2] ?? 0;
}

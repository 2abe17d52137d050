// Resetting many streams must not stall the event loop: a client with 10,000 unfinished
// calls once delayed a leader's heartbeats for seconds. The test runs the guard on a real server
// and counts the resets per event-loop iteration.
import { Server, ServerCredentials } from '@grpc/grpc-js';
import { expect, it } from '@jest/globals';
import {
  defaultTrafficLimits,
  ENDED_PER_STEP_MAX,
  TrafficGuard,
} from '../../src/net/traffic-guard.js';
import { until } from '../support/api-fixture.js';
import { originOf } from '../support/origins.js';
import { Attacker, frame, frameType } from './support/attacker.js';

const STREAMS = 900;

it.each([
  ['messageMsMax', 100],
  ['messageMsMax', Infinity],
  ['totalBytesMax', Infinity],
] as const)(
  'resets the streams beyond %s in batches, and the connection after %d',
  async (limit, most) => {
    const limits = { ...defaultTrafficLimits, refusalsPerConnectionMax: most };
    const server = new Server();
    const port = await new Promise<number>((resolve) => {
      server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (_, at) => resolve(at));
    });
    const endedIn: number[] = [0];
    let opened = 0;
    new TrafficGuard({
      limits,
      streamingPaths: new Set<string>(),
      watchPaths: [],
      originOf: () => originOf('client/greedy'),
      onRefused: () => undefined,
      serve: (stream) => {
        stream.once('data', () => {
          opened += 1;
        });
        stream.on('error', () => undefined); // The reset is emitted as an error.
        stream.once('aborted', () => endedIn.push((endedIn.pop() ?? 0) + 1));
        return true;
      },
    }).watch(server);
    const attacker = await Attacker.connect(port);
    try {
      for (let at = 0; at < STREAMS; at += 1) {
        attacker.open(2 * at + 1, '/never/Finished');
        attacker.send(frame(frameType.data, 0, 2 * at + 1, Buffer.alloc(1)));
      }
      await until(() => opened === STREAMS);
      limits[limit] = 0;
      while (endedIn.reduce((sum, count) => sum + count) < STREAMS) {
        await new Promise(setImmediate);
        if (endedIn.at(-1) !== 0) endedIn.push(0);
      }
      // Up to three batches can share an iteration: one from the timeout check and two from closing
      // the connection.
      expect(Math.max(...endedIn)).toBeLessThanOrEqual(3 * ENDED_PER_STEP_MAX);
    } finally {
      attacker.close();
      server.forceShutdown();
    }
  },
);

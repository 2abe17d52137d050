/** A Redis port whose requests a test responds to, in place of the leader. */

import {
  bytesOfBinary,
  decodeCommandRequest,
  deriveLimits,
  encodeCommandRequest,
  encodeCommandResult,
  openPolicy,
} from '@cashe/codec';
import { CasheError } from '@cashe/engine/api';
import { realClock } from '@cashe/frontend/system';
import { defaultRedisLimits } from '@cashe/port/options';
import { RedisServer } from '../../../../redis/port/test/support/port-parts.js';
import { defaultGrpcLimits } from '../../../src/config/grpc-limits.js';
import { ChangedKeys } from '../../../src/frontends/shared/changed-keys/changed-keys.js';
import { OutputBudget } from '../../../src/frontends/shared/output-budget.js';
import { runOps } from '../../../src/frontends/shared/proxy-sessions.js';
import { StreamPort } from '../../../src/net/byte-streams/stream-port.js';
import { LargeInputs } from '../../../src/net/large-inputs.js';
import { IoPool } from '../../../src/net/threads/pool.js';
import { realScheduler } from '../../../src/system/real-time.js';
import { Clients } from '../../../src/telemetry/activity/clients.js';
import { fakeLogger } from '../../support/fake-logger.js';
import { forEverybody } from '../../support/origins.js';
import { RespClient } from '../../support/resp-client.js';
import { testThreads } from '../../support/test-threads.js';
import { until } from '../../support/until.js';

export async function scriptedLeader({
  limits = {},
  portLimits = {},
  commands = [],
  valueBytesMax = 1024 * 1024,
  ioThreads: count = 0,
  tls = undefined,
  isServing = true,
  ...options
} = {}) {
  const servingListeners = [];
  const allLimits = { ...defaultRedisLimits, ...limits };
  const requests = [];
  const rejections = [];
  const clients = [];
  const core = {
    hasRoom: () => true,
    dropAbandonedWrites: () => undefined,
    abort: (call) => call.fail('UNKNOWN_OUTCOME', 'unknown'),
    submit: (caller, op) => {
      const given = caller.request ?? op.request;
      const request = decodeCommandRequest(given ? encodeCommandRequest(given) : op.value);
      const call = {
        ...request,
        kind: op.kind,
        lines: request.units.map((unit) => unit.commands.map((args) => args.join(' ')).join('; ')),
        deadlineMs: caller.deadlineMs,
        isSettled: false,
        response: (replies, missingScripts = []) => {
          const result = bytesOfBinary(encodeCommandResult({ replies, missingScripts }));
          if (op.kind === 'query') caller.onRead(0, { value: result }, 0);
          else caller.onWritten(0, 1, true, true, { result });
        },
        fail: (code, outcome, message = 'scripted') =>
          caller.onFailed(0, new CasheError(code, message, { outcome })),
      };
      requests.push(call);
      return call;
    },
  };
  const subscribe = () => () => undefined;
  const bytesMax = () => ({ ...defaultGrpcLimits, ...portLimits }).untakenBytesMax;
  const output = new OutputBudget({ bytesMax, clock: realClock, scheduler: realScheduler });
  const dispatcher = {
    clients: new Clients(),
    largeInputs: new LargeInputs(),
    authenticator: { revocation: () => undefined },
    core: () => core,
    runOps,
    output,
    contain: (_where, callback) => callback(),
    takeHang: () => undefined,
    checkWritersAfterHang: subscribe,
    pollSockets: async () => undefined,
    reporters: { calls: () => undefined, rejected: (reason) => rejections.push(reason) },
    calls: {
      hello: () => ({ limits: deriveLimits(valueBytesMax), groupCount: 1, slots: [] }),
      serving: () => isServing,
      holdSplits: () => undefined,
      status: () => ({ groups: [] }),
      read: (_batch, _origin, done) => done({ results: [] }),
      slotHistory: () => ({ groups: { count: 1, slots: [0] } }),
      access: () => (tls ? forEverybody : openPolicy),
      topology: () => ({ groupCount: 1 }),
      onTopology: subscribe,
      onServing: (listener) => {
        servingListeners.push(listener);
        return () => undefined;
      },
      deadlineClockMs: realClock.nowMs,
      unpausedClockMs: realClock.nowMs,
      onPaused: subscribe,
      onLeader: subscribe,
      groupsWith: () => [],
      leadership: () => 'none',
      leaders: () => [],
    },
  };
  const log = fakeLogger();
  const io = count > 0 ? new IoPool({ count, log }) : undefined;
  const allPortLimits = { ...defaultGrpcLimits, callDeadlineMs: 60_000, ...portLimits };
  const listening = { name: 'redis', log, reporter: dispatcher.reporters, limits: allPortLimits };
  const server = new RedisServer({
    ...options,
    openSockets: (protocol) =>
      new StreamPort({ ...listening, tls, io: io ?? testThreads }, protocol),
    dispatcher,
    log,
    limits: allLimits,
    portLimits: allPortLimits,
    commands,
    parameters: [],
    commandLog: { setMonitoring: async () => undefined },
    changedKeys: new ChangedKeys(dispatcher.calls),
  });
  const port = await server.bind([{ host: '127.0.0.1', port: 0 }]);
  return {
    server,
    port,
    requests,
    rejections,
    calls: dispatcher.calls,
    log,
    limits: allLimits,
    setServing: (serving) => {
      isServing = serving;
      for (const listener of servingListeners) listener(serving);
    },
    unsent: output.quotas,
    connect: (secure = undefined) =>
      clients[clients.push(new RespClient(`127.0.0.1:${port}`, secure)) - 1],
    next: async () => {
      await until(() => requests.length > 0, 'a request');
      return requests.shift();
    },
    close: () => {
      for (const client of clients) client.close();
      server.close();
      return io?.close();
    },
  };
}

/** A real pipeline whose requests a test responds to, in place of four shards. */

import {
  bytesOfBinary,
  COORDINATOR_KEY,
  decodeCommandRequest,
  encodeCommandResult,
  encodeReply,
  initialSlots,
  noKeyGroups,
} from '@cashe/codec';
import { resolveCommand } from '@cashe/commands';
import { CasheError } from '@cashe/engine/api';
import { CallError, failureOfOp } from '@cashe/engine/handlers';
import { NodeShards } from '@cashe/frontend';
import { defaultRedisLimits } from '../../src/options.js';
import { PendingUnit } from '../../src/pending-unit.js';
import { Pipeline } from '../../src/pipeline.js';
import { ScriptCache } from '../../src/script-cache.js';
import { ScriptReach } from '../../src/script-reach.js';

export const KEYS = Array.from({ length: 8 }, (_, at) => `k${at}`);

function runOps(core, [op], { deadlineMs }) {
  return new Promise((resolve, reject) => {
    const onRead = (_index, result, ageMs) => resolve([{ kind: 'read', result, ageMs }]);
    const onWritten = (_index, revision, found, isApplied, payload) =>
      resolve([{ kind: 'written', revision, found, isApplied, ...payload }]);
    const onFailed = (_index, error) => reject(new CallError(failureOfOp(error)));
    core.submit({ onRead, onWritten, onFailed, deadlineMs }, op);
  });
}

/** The last argument of each unit's last command is its number, with which its reply begins. */
export function connection({ replyRoom = Infinity, padding = 0 } = {}) {
  let hello = {};
  let groups = { slots: [] };
  const inFlight = [];
  const effects = [];
  const written = [];
  const input = { sinceMs: undefined };
  const submit = (caller, op) => {
    const { isDryRun, units } = caller.request ?? op.request ?? decodeCommandRequest(op.value);
    const respond = (count = units.length) => {
      const replies = units.slice(0, count).map(({ commands }) => {
        const number = Number(commands.at(-1).at(-1));
        if (!isDryRun) effects.push(number);
        return encodeReply(`${number}`.padEnd(padding), 2);
      });
      const result = bytesOfBinary(encodeCommandResult({ replies, missingScripts: [] }));
      if (op.kind === 'query') caller.onRead(0, { value: result }, 0);
      else caller.onWritten(0, 1, true, true, { result });
    };
    const timeOut = () =>
      caller.onFailed(0, new CasheError('DEADLINE_EXCEEDED', 'late', { outcome: 'notCommitted' }));
    inFlight.push({
      respond,
      timeOut,
      deadlineMs: caller.deadlineMs,
      units,
      isCoordinated: op.key === COORDINATOR_KEY,
    });
    return { isSettled: false };
  };
  const calls = {
    hello: () => hello,
    slotHistory: () => ({ groups }),
    read: (_batch, _origin, done) => done({ results: [] }),
    deadlineClockMs: () => 0,
    leaders: () => [0, 1, 2, 3].map((group) => ({ group, nodeId: 'a' })),
    leadership: () => 'none',
    seemsAvailable: () => true,
  };
  const port = {
    isSharded: true,
    isOrderedPerKey: true,
    requestBytesMax: 1 << 20,
    limits: { slowMs: Infinity },
    portLimits: { callDeadlineMs: 60_000 },
    limitLog: { failed: () => undefined },
    scripts: new ScriptCache(defaultRedisLimits),
    replyBuffers: {},
    scriptReach: new ScriptReach(),
    shards: new NodeShards(calls),
    dispatcher: { calls, runOps, core: () => ({ hasRoom: () => true, submit }) },
  };
  const pipeline = new Pipeline({
    port,
    origin: { principal: '' },
    database: 0,
    libraryName: 'node-redis',
    get inputSinceMs() {
      return input.sinceMs ?? calls.deadlineClockMs();
    },
    protocol: 2,
    replyRoom,
    admit: () => true,
    write: (reply) => written.push(reply.split('\r\n').at(-2).trim()),
    dueError: (reply) => reply,
    crash: (error) => written.push(error),
    resume: () => pipeline.send(),
  });
  const add = (...commands) => {
    const unit = new PendingUnit(commands.length > 1);
    for (const args of commands) unit.add(resolveCommand(args), args, port.scripts);
    pipeline.add(unit);
  };
  const reshard = (count, keyGroups = noKeyGroups, split = undefined) => {
    hello = { groupCount: count, slots: [], keyGroups };
    groups = { count, slots: initialSlots(count), split };
  };
  reshard(4);
  const respond = async (at, count = undefined) => {
    inFlight.splice(at % Math.max(1, inFlight.length), 1)[0]?.respond(count);
    // Lets the driver and the deferred sends run.
    await new Promise(setImmediate);
  };
  const drain = async () => {
    while (inFlight.length > 0) await respond(0);
  };
  const keyIn = (shard) => KEYS.find((one) => groups.slots[port.shards.slotOf(one, 0)] === shard);
  return { pipeline, port, inFlight, effects, written, input, add, reshard, respond, drain, keyIn };
}

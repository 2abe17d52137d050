/** An executor for nodes that serve only the key-value API. A command fails the test. */
import type { CommandExecutor, ExecutorOwner } from '../../src/executor.js';

const ignore = (): void => undefined;

function unexpected(): never {
  throw new Error('a test that sends Redis commands belongs in @cashe/execution');
}

export function noCommands({ proposer }: ExecutorOwner): CommandExecutor {
  return {
    get hasCommands() {
      return proposer.writes.awaitsRound;
    },
    hasUnappended: false,
    holdsLog: false,
    manyKeysAtMs: Number.NEGATIVE_INFINITY,
    propose: unexpected,
    routeByHash: unexpected,
    queries: unexpected,
    needsLeader: unexpected,
    wait: unexpected,
    receive: (_call, _deadlineMs, respond) => respond(undefined),
    // No transaction spans shards, so any cut lies after all of them.
    requestCut: (done) => done({ term: 1, number: 1 }),
    restMs: () => 0,
    awaitsExpiry: () => false,
    step: ignore,
    reject: ignore,
    applied: ignore,
    tick: ignore,
    abandon: ignore,
    abandonWaits: ignore,
    stepDown: ignore,
  };
}

import { jest } from '@jest/globals';
import { Participant } from '../../src/transactions/participant.js';

/** Keeps all shards of this process held after the next commit, until the result is called. */
export function withholdDecisions(): () => void {
  const { receive, step } = Participant.prototype;
  let hasDecision = false;
  jest.spyOn(Participant.prototype, 'step').mockImplementation(function () {
    if (!hasDecision) step.call(this);
  });
  jest.spyOn(Participant.prototype, 'receive').mockImplementation(function (call, ...rest) {
    hasDecision ||= call.kind === 'finish' && call.committed.length > 0;
    receive.call(this, call, ...rest);
  });
  return () => void jest.restoreAllMocks();
}

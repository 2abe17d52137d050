/**
 * Pictures of the cluster for one watcher, whatever carries them: one at once, then one after each
 * change. A slow reader skips pictures: each replaces the one before, so only the latest waits.
 */
import { Outcome } from '@cashe/codec';
import type { TopologyView } from '@cashe/host';
import type { Authenticated } from './authenticate.js';
import type { Dispatcher } from './dispatcher.js';
import { type CallFailure, hostFailure, notInCluster } from './failure.js';

interface TopologySink {
  /** Calls back once the watcher took it. */
  send(topology: TopologyView, taken: () => void): void;
  /** The watcher may not, or no longer, see them; nothing is sent after that. */
  end(failure: CallFailure): void;
}

/** Why nobody, or not this caller, can watch here; undefined: `watchTopology` may be called. */
export function watchError(dispatcher: Dispatcher, caller: Authenticated): CallFailure | undefined {
  const denied = denial(dispatcher, caller);
  if (denied !== undefined || dispatcher.calls.hello() !== undefined) return denied;
  return notInCluster(dispatcher.calls);
}

/** Returns how to stop it, once the watcher is gone. */
export function watchTopology(
  dispatcher: Dispatcher,
  caller: Authenticated,
  sink: TopologySink,
): () => void {
  const { calls } = dispatcher;
  let isSending = false;
  let isOutdated = false;
  const send = (): void => {
    const denied = denial(dispatcher, caller);
    if (denied !== undefined) {
      stop();
      sink.end(denied);
      return;
    }
    isOutdated = isSending;
    if (isSending) return;
    isSending = true;
    sink.send(calls.topology(), () => {
      isSending = false;
      if (isOutdated) send();
    });
  };
  const stop = calls.onTopology(send);
  send();
  return stop;
}

function denial(
  { calls, authenticator }: Dispatcher,
  caller: Authenticated,
): CallFailure | undefined {
  const refusal = calls.checkView(caller.origin, 'watchTopology');
  if (refusal === undefined) return authenticator.revocation(caller);
  return hostFailure(refusal.code, Outcome.NOT_COMMITTED, refusal.message);
}

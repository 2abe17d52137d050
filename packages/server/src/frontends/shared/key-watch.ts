/**
 * Protocol-independent key watches: validates the query and ends the watch if its token is revoked.
 */

import {
  type Code,
  type GapReason,
  Outcome,
  positionsInCluster,
  type WatchQuery,
} from '@cashe/codec';
import { type CallFailure, hostFailure, watchRequestError } from '@cashe/engine/handlers';
import type { Authenticated } from '@cashe/frontend';
import { realClock } from '@cashe/frontend/system';
import { createWatch, type ValuesWatchPorts } from '@cashe/host';
import { realScheduler } from '../../system/real-time.js';
import type { Dispatcher } from './dispatcher.js';
import { notInCluster } from './failure.js';
import { WatchAccount } from './watch-account.js';

interface KeyWatchSink {
  /** Sends an encoded WatchResponse and calls back once it is flushed to the client. */
  send(part: Uint8Array, taken: () => void): void;
  /** Ends the watch. The client can resume it on another node. */
  end(failure: CallFailure): void;
  /** Ends the watch at once and discards its unsent events, because its client has stalled. */
  drop(): void;
  /** The bytes that the connection has sent, if other streams share it. */
  readonly sentBytes?: () => number;
}

/** Starts the watch. Returns a function that stops it, to call when the client disconnects. */
export function watchKeys(
  dispatcher: Dispatcher,
  caller: Authenticated,
  query: WatchQuery,
  sink: KeyWatchSink,
): () => void {
  const { authenticator, calls, reporters, output } = dispatcher;
  const hello = calls.hello();
  if (hello === undefined) {
    sink.end(notInCluster(calls));
    return () => undefined;
  }
  const violation = watchRequestError(query, hello.clusterId);
  if (violation !== undefined) {
    sink.end(violation);
    return () => undefined;
  }
  const positions = positionsInCluster(query.positions, hello.clusterId) ?? [];
  const onDropped = (): void => {
    stop();
    reporters?.rejected('slowReader');
    dispatcher.contain('watch', () => sink.drop());
  };
  const account = new WatchAccount(output, caller.origin, onDropped, sink.sentBytes);
  let cancelRead: (() => void) | undefined;
  const ports: ValuesWatchPorts = {
    clock: realClock,
    scheduler: realScheduler,
    groupsWith: calls.groupsWith.bind(calls),
    keyGroups: () => calls.hello()?.keyGroups,
    slotHistory: calls.slotHistory.bind(calls),
    onTopology: calls.onTopology.bind(calls),
    unsent: account,
    read: calls.read.bind(calls),
    readOp: (op, done) => {
      cancelRead = dispatcher.watchReads.read(caller.origin, op, (result) => {
        try {
          done(result);
        } catch (error) {
          fail(dispatcher.internalFailure('watch', error));
        }
      });
    },
    onGap: (reason: GapReason) => reporters?.missed(reason),
  };
  const end = (failure: CallFailure): void => dispatcher.contain('watch', () => sink.end(failure));
  const stop = (): void => {
    unsubscribe();
    cancelRead?.();
    watch.stop();
  };
  const fail = (failure: CallFailure): void => {
    stop();
    end(failure);
  };
  const watch = createWatch(ports, { ...query, positions }, caller.origin, {
    send: (part, taken) => {
      let failure = authenticator.revocation(caller);
      try {
        if (failure === undefined) sink.send(part, taken);
      } catch (error) {
        failure = dispatcher.internalFailure('watch', error);
      }
      if (failure === undefined) return;
      taken();
      fail(failure);
    },
    end: (code: Code, message) => {
      unsubscribe();
      end(authenticator.revocation(caller) ?? hostFailure(code, Outcome.NOT_COMMITTED, message));
    },
  });
  // The topology listener also fires when the access policy changes.
  const unsubscribe = calls.onTopology(() => {
    const failure = authenticator.revocation(caller);
    if (failure !== undefined) fail(failure);
  });
  watch.start();
  return () => {
    stop();
    account.close();
  };
}

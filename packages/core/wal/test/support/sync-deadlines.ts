import { SyncThread } from '../../src/sync-thread.js';

/** Returns a live list of the times by which the WAL writes in flight must end. */
export function trackSyncs(newDeadlineMs: () => number): readonly number[] {
  const deadlines: number[] = [];
  const { write } = SyncThread.prototype;
  SyncThread.prototype.write = function (data, target, done) {
    const deadlineMs = newDeadlineMs();
    deadlines.push(deadlineMs);
    write.call(this, data, target, (failure) => {
      deadlines.splice(deadlines.indexOf(deadlineMs), 1);
      done(failure);
    });
  };
  return deadlines;
}

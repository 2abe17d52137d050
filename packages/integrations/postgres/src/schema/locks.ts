/** Takes all locks of a migration at its start, in an order that the writers allow. */

const ATTEMPTS_MAX = 30;
/** Each attempt waits this much longer for a further lock. */
const WAIT_STEP_MS = 20;
/** Lets the writes through that have queued up behind a failed attempt. */
const PAUSE_SECONDS = 0.05;

/**
 * `statements` is SQL for an array of statements that each take a lock.
 *
 * A writer that holds one of these locks may be waiting for another that we hold. So only the first
 * lock gets the whole lock timeout. If another takes long, we release all of them, before
 * `deadlock_timeout` could fail that writer, and begin again with that lock. The last attempt
 * waits in full for each, which suits writers that are merely slow.
 */
export function lockAllSql(statements: string): string {
  return `DECLARE
  locks text[] := ${statements};
  full_wait text := current_setting('lock_timeout');
  deadline timestamptz;
  awaited text;
BEGIN
  FOR attempt IN 1 .. ${ATTEMPTS_MAX} LOOP
    deadline := clock_timestamp() + 0.75 * current_setting('deadlock_timeout')::interval;
    BEGIN
      FOREACH awaited IN ARRAY locks LOOP
        EXECUTE awaited;
        CONTINUE WHEN attempt = ${ATTEMPTS_MAX};
        PERFORM set_config('lock_timeout', greatest(1, least(${WAIT_STEP_MS} * attempt,
          1000 * extract(epoch FROM least(deadline - clock_timestamp(), full_wait::interval))
        ))::integer::text, true);
      END LOOP;
      PERFORM set_config('lock_timeout', full_wait, true);
      EXIT;
    EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
      IF awaited = locks[1] OR attempt = ${ATTEMPTS_MAX} THEN RAISE; END IF;
      locks := awaited || array_remove(locks, awaited);
      PERFORM pg_sleep(${PAUSE_SECONDS});
    END;
  END LOOP;
END;`;
}

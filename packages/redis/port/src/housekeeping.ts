/**
 * Recognizes the commands that idle Celery and RQ workers send between their blocking commands.
 * These commands arrive on other connections, and a client may repeat any of them without harm.
 *
 * Withholding the errors of all the connections of a worker's host would make applications repeat
 * writes such as INCR. A worker that renames the keys below needs the outage mode `disconnect`.
 */
import type { Bytes, CommandArgs } from '@cashe/codec';

/** Celery's keys may have the application's prefix. */
const CELERY_KEY = /unacked_(mutex|index)$|_kombu[.]binding[.]|\.pidbox|celeryev[./]/;
const RQ_KEY = /^rq:(suspended$|groups$|workers$|workers?:|clean_registries:)/;
const RQ_REGISTRY = /^rq:((wip|finished|failed|deferred):|queue:.*:intermediate$)/;
/** Celery measures a queue together with its lists for other priorities, which have this mark. */
const PRIORITY_MARK = '\x06\x16';
const REPEATABLE = /^(set|del|exists|expire|hset|sadd|srem|smembers|zrevrangebyscore)$/;
const SWEEP = /^(lrange|zrangebyscore|zremrangebyscore)$/;

export function isHousekeeping(commands: readonly CommandArgs[]): boolean {
  if (commands.every(([name]) => name?.toLowerCase() === 'llen')) {
    return commands.some(([, key]) => key?.includes(PRIORITY_MARK));
  }
  return commands.every((args) => {
    const [name, key = ''] = [args[0]!.toLowerCase(), args[1]];
    if (name === 'evalsha') return isCeleryLock(args[3]);
    if (SWEEP.test(name)) return RQ_REGISTRY.test(key);
    return REPEATABLE.test(name) && (CELERY_KEY.test(key) || RQ_KEY.test(key));
  });
}

/** Whether Celery or RQ has sent a transaction. After a reconnect, they start again with WATCH. */
export function isWorkerTransaction(commands: readonly CommandArgs[]): boolean {
  const patterns = [CELERY_KEY, RQ_KEY, RQ_REGISTRY];
  return commands.some(([, key = '']) => patterns.some((pattern) => pattern.test(key)));
}

export function isCeleryLock(key: Bytes | undefined): boolean {
  return key?.endsWith('unacked_mutex') === true;
}

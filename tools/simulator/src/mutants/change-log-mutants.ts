/** Mutants (deliberate bugs) in how results are checked against PostgreSQL's change log. */
import type { Mutant } from './mutant.js';

const random = { test: 'a call sees every commit before its scope', isSimulated: false };

export const changeLogMutants: readonly Mutant[] = [
  {
    ...random,
    name: 'log-running-counts-as-seen',
    breaks: 'a snapshot sees the transactions that were running',
    find: '&& !snapshot.running.some((xid) => min <= xid && xid <= max)',
    put: '',
  },
  {
    ...random,
    name: 'log-forgets-silently',
    breaks: 'a forgotten tag counts as unchanged',
    find: 'table.forgotten = union(table.forgotten, commits);',
    put: ';',
  },
  {
    ...random,
    name: 'log-bulk-ignored',
    breaks: 'a bulk change or pruned rows spare the results that name rows',
    find: 'if (!digests?.length) table.bulk = merge(table.bulk, commits);',
    put: ';',
  },
  {
    ...random,
    name: 'log-first-page-only',
    breaks: 'a process that has fallen behind skips the older rows',
    find: 'if (page.next === undefined) return; const tables',
    put: 'if (page.next !== 0) return; const tables',
  },
  {
    ...random,
    name: 'log-history-skipped',
    breaks: "a new process trusts a result without its table's past",
    find: 'this.#gaps.push(this.#history);',
    put: ';',
  },
  {
    ...random,
    name: 'log-old-page-replaces',
    breaks: 'a page of older rows replaces newer changes',
    find: 'this.#record(page, union);',
    put: 'this.#record(page, (_, more) => more);',
  },
  {
    ...random,
    name: 'log-epoch-ignored',
    breaks: 'a process goes on with a log that has lost rows',
    find: 'if (reply.epoch === epoch?.id) epoch.changes',
    put: 'if (epoch !== undefined) epoch.changes',
  },
  {
    ...random,
    name: 'log-late-position',
    breaks: "a result gets the position from its run's end",
    find: "position: this.#positions.get(owner) ?? ''",
    put: "position: owner.log.position() ?? ''",
  },
  {
    ...random,
    name: 'log-inner-tags-lost',
    breaks: 'an outer result lacks the rows of its inner results',
    find: 'outer.addLoggedTags(owner!, stamp.tags);',
    put: 'outer.addLoggedTags(owner!, stamp.tags.slice(0, 1));',
  },
  {
    ...random,
    name: 'log-own-write-missed',
    breaks: 'an open scope does not read the log after a commit of its process',
    find: 'this.logs.changedMs = scopes.nowMs();',
    put: ';',
  },
  {
    name: 'log-shared-load-unchecked',
    breaks: 'a call takes the result of an older load without a check',
    find: 'else if (!isOwn && !this.#accepts(outcome))',
    put: 'else if (!isOwn && !this.#accepts(outcome) && false)',
    test: 'is not shared with a call that began after a change to it',
    isSimulated: false,
  },
];

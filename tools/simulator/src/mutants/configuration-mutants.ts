/** Mutants of the edits of the configuration. The ordinary seeds make no such edits. */
import type { Exchange, Mutant } from './mutant.js';

const RUN = 'follow their rules in the configuration run';
const ROLLBACK = 'applies a rollback, also after a start without options';

/** The leader also recognizes a value that the node's record has lost. */
const withoutLeadersGuard: Exchange = {
  find: 'one.number >= number && one.hash === hash',
  put: 'one.number > number && one.hash === hash',
};

const all: readonly Mutant[] = [
  {
    name: 'start-forgets-policy',
    breaks: 'after a start without the policy, an old policy counts as an edit',
    test: RUN,
    find: 'isOpenPolicy(access) ? (previous?.access ?? access) : access',
    put: 'access',
    also: withoutLeadersGuard,
  },
  {
    name: 'start-forgets-settings',
    breaks: 'after a start without a setting, its old value counts as an edit',
    test: RUN,
    find: '{ ...previous?.settings, ...settings }',
    put: '{ ...settings }',
    also: withoutLeadersGuard,
  },
  {
    name: 'start-forgets-position',
    breaks: 'after a start without an option, its rollback counts as a late copy',
    test: ROLLBACK,
    find: '...request.seen.filter(({ key }) => !hashes.has(key)),',
    put: '',
  },
  {
    name: 'crash-forgets-edit',
    breaks: 'the rollback of an edit is ignored if the node crashed before it stored the edit',
    test: ROLLBACK,
    find: 'one.nodeUid === request.nodeUid && one.number > recorded',
    put: 'false',
  },
  {
    name: 'partial-policy-applies',
    breaks: 'a start that lacks access.tokens removes all tokens',
    test: RUN,
    find: 'request.omitted.find((list) => cluster.policy[list].length > 0)',
    put: 'request.omitted.find(() => false)',
  },
  {
    name: 'edit-overrides-command',
    breaks: 'an edit replaces the value of a later command',
    test: RUN,
    find: 'wanted.filter(({ key }) => !last.overridden.includes(key))',
    put: 'wanted.filter(({ key }) => key !== ACCESS_KEY || !last.overridden.includes(key))',
  },
  {
    name: 'conflicting-setting-stops',
    breaks: 'a setting that conflicts with a command stops the node',
    test: RUN,
    find: 'one.key === ACCESS_KEY && !applied.includes(one)',
    put: '!applied.includes(one)',
  },
  {
    name: 'conflicting-policy-ignored',
    breaks: 'a node serves although its edit of the policy has not been applied',
    test: RUN,
    find: 'if (conflict !== undefined && !isNoted) return conflictText(conflict);',
    put: '',
  },
  {
    name: 'late-edit-repeats',
    breaks: 'a node that gets an edit late undoes the later edits',
    test: 'keeps edits and commands after',
    find: 'return { key, number: earlier.number, isNew: false };',
    put: 'return { key, number: earlier.number, isNew: true };',
  },
  {
    name: 'overtaken-edit-applies',
    breaks: 'an edit is applied although a command or another edit came after its plan',
    test: RUN,
    find: 'if (!isCurrent) return { code: Code.RETRY,',
    put: 'if (false) return { code: Code.RETRY,',
  },
];

export const configurationMutants: readonly Mutant[] = all.map((mutant) => ({
  ...mutant,
  isSimulated: false,
}));

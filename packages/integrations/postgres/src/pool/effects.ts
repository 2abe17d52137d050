/** What a statement may change, if it is not known to be a plain read. */
import type { Routines } from '../analysis/routines.js';
import type { StatementKind } from '../analysis/statements.js';

interface Effects {
  /** What its transaction's commit may change. */
  readonly data: 'rows' | 'schema' | undefined;
  readonly changesSession: boolean;
}

const changesOnlyRows = /^(\s|--.*\n|\/\*[^*/]*\*\/)*(insert|update|delete|merge|with|copy)\b/i;
/** These can hide in statements of other kinds. The truncation of a partition fires no trigger. */
const schemaWords = /\b(create|alter|drop|truncate|prepared|cashe)\b/i;

const inert: ReadonlySet<StatementKind> = new Set([
  'read',
  'begin',
  'commit',
  'rollback',
  'chain',
  'savepoint',
  'neutral',
] as const);

export function effectsOf(
  text: string,
  kinds: readonly StatementKind[],
  routines: Routines | undefined,
): Effects {
  const mayChangeSession = routines?.mayChangeSession === true;
  if (kinds.every((kind) => inert.has(kind))) {
    return { data: undefined, changesSession: mayChangeSession && kinds.includes('read') };
  }
  const [kind] = kinds.length === 1 ? kinds : [];
  if (kind === 'write' && changesOnlyRows.test(text)) {
    return { data: 'rows', changesSession: mayChangeSession };
  }
  const callsCode = kinds.some((one) => one === 'call' || one === 'write');
  const changesSchema =
    kinds.includes('ddl') ||
    schemaWords.test(text) ||
    (callsCode && routines?.mayChangeSchema(text));
  return { data: changesSchema ? 'schema' : 'rows', changesSession: true };
}

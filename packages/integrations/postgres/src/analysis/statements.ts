// Says from the syntax alone what each statement of a text can do.
import type { FuncCall, Node, TransactionStmt } from 'libpg-query';
import { readOnlyFunctions } from './functions.js';
import { allNodesIn, namesOf, parser, parseStatements, typeOf, words } from './syntax.js';
import { textCache } from './text-cache.js';

export type StatementKind =
  | 'read'
  /** A read that calls a function which might write. */
  | 'call'
  | 'write'
  | 'begin'
  | 'commit'
  | 'rollback'
  /** Commits or rolls back, and begins the next transaction. */
  | 'chain'
  | 'savepoint'
  /** Has no result, and no effect on the results of other statements. */
  | 'neutral'
  /** Changes the session for the rest of its life, and may also write. */
  | 'session'
  /** Changes the session until the transaction ends, and may also write. */
  | 'local'
  | 'discard'
  /** Also any statement that is not understood. */
  | 'ddl'
  /** Changes nothing, but cannot be cached. */
  | 'other';

const writes = words(`
  InsertStmt UpdateStmt DeleteStmt MergeStmt CopyStmt TruncateStmt CallStmt ExecuteStmt
  ExplainStmt`);
const others = words(`
  VariableShowStmt DeclareCursorStmt FetchStmt ClosePortalStmt LockStmt VacuumStmt NotifyStmt
  PrepareStmt DeallocateStmt CheckPointStmt`);
const neutrals = words('ListenStmt UnlistenStmt ConstraintsSetStmt');
const neutralSettings = words(`
  application_name client_min_messages jit random_page_cost synchronous_commit transaction
  work_mem`);

export class Classifier {
  readonly #kinds = textCache<readonly StatementKind[]>(() => 1);

  constructor() {
    parser.load();
  }

  /** Returns one kind for each statement of the text. */
  kindsOf(text: string): readonly StatementKind[] {
    // Bulk writes are long and rarely repeat, so they are neither parsed nor kept.
    if (/^\s*(insert|update|delete)\s/i.test(text) && !/;\s*\S|set_config/i.test(text)) {
      return ['write'];
    }
    let kinds = this.#kinds.get(text);
    if (kinds === undefined) {
      try {
        kinds = parseStatements(text).map(kindOf);
      } catch {
        kinds = ['ddl'];
      }
      this.#kinds.set(text, kinds);
    }
    return kinds;
  }
}

function kindOf(statement: Node): StatementKind {
  const type = typeOf(statement);
  if ('TransactionStmt' in statement) return transactionKind(statement.TransactionStmt);
  if ('VariableSetStmt' in statement) {
    const { name = '', is_local } = statement.VariableSetStmt;
    if (isNeutralSetting(name)) return 'neutral';
    return is_local || name === 'TRANSACTION SNAPSHOT' ? 'local' : 'session';
  }
  if ('DiscardStmt' in statement) {
    return statement.DiscardStmt.target === 'DISCARD_ALL' ? 'discard' : 'other';
  }
  if (neutrals.has(type)) return 'neutral';

  const nodes = allNodesIn(statement);
  const calls = nodes.flatMap((node) => ('FuncCall' in node ? node.FuncCall : []));
  const changes = calls.map(settingChange);
  if (changes.includes('session')) return 'session';
  if (changes.includes('local')) return 'local';
  if (others.has(type)) return 'other';
  if (writes.has(type)) return 'write';
  // These fields are not nodes, and they stand at different depths in different statements.
  const tree = JSON.stringify(statement);
  if (type !== 'SelectStmt' || tree.includes('"intoClause":')) {
    // A temporary table hides any other of its name.
    return /"relpersistence":"t"|"schemaname":"pg_temp"/.test(tree) ? 'session' : 'ddl';
  }
  if (nodes.some((node) => writes.has(typeOf(node)))) return 'write';
  return calls.every((call) => readOnlyFunctions.has(builtInName(call))) ? 'read' : 'call';
}

function transactionKind({ kind, chain }: TransactionStmt): StatementKind {
  if (chain) return 'chain';
  switch (kind) {
    case undefined:
    case 'TRANS_STMT_BEGIN':
    case 'TRANS_STMT_START':
      return 'begin';
    case 'TRANS_STMT_COMMIT':
    case 'TRANS_STMT_PREPARE':
      return 'commit';
    case 'TRANS_STMT_ROLLBACK':
      return 'rollback';
    case 'TRANS_STMT_SAVEPOINT':
    case 'TRANS_STMT_RELEASE':
    case 'TRANS_STMT_ROLLBACK_TO':
      return 'savepoint';
    case 'TRANS_STMT_COMMIT_PREPARED':
      return 'write';
    default:
      return 'other';
  }
}

function isNeutralSetting(name: string): boolean {
  return (
    neutralSettings.has(name.toLowerCase()) ||
    /^(\w+_timeout|enable_\w+|(default_)?transaction_\w+|session characteristics)$/i.test(name)
  );
}

function builtInName({ funcname }: FuncCall): string {
  return namesOf(funcname)
    .join('.')
    .replace(/^pg_catalog\./, '');
}

function settingChange(call: FuncCall): 'session' | 'local' | undefined {
  if (builtInName(call) !== 'set_config') return undefined;
  const [name, , isLocal] = (call.args ?? []).map((node) =>
    'A_Const' in node ? node.A_Const : {},
  );
  if (isNeutralSetting(name?.sval?.sval ?? '')) return undefined;
  return isLocal?.boolval?.boolval ? 'local' : 'session';
}

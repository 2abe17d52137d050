// Says from their source text what the database's own functions and procedures may change.
import { isOwnFunctionSql } from '../schema/sql.js';
import { readOnlyFunctions } from './functions.js';
import { allNodesIn, namesOf, parseStatements } from './syntax.js';
import { textCache } from './text-cache.js';

/** The source is null if its language is unknown, or if all sources together are too long. */
export type Routine = readonly [name: string, source: string | null];

/** Each process reads the sources once for each epoch. */
const sourceBytesMax = 16_000_000;

/** Other bytes need not be valid in UTF-8, which would fail the query. Only words matter here. */
const asciiSql = (text: string): string =>
  `pg_catalog.regexp_replace(${text} COLLATE "C", E'[^\\\\x01-\\\\x7f]+', '?', 'g')`;

export const routinesSql: string = `ARRAY(
  SELECT pg_catalog.json_build_array(${asciiSql('proname')}, CASE WHEN lanname IN ('sql', 'plpgsql')
    AND pg_catalog.sum(pg_catalog.octet_length(prosrc)) OVER () <= ${sourceBytesMax}
    THEN ${asciiSql('coalesce(pg_catalog.pg_get_function_sqlbody(p.oid), prosrc)')} END)
  FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_language l ON l.oid = prolang
  WHERE p.oid >= 16384 AND lanname NOT IN ('c', 'internal') AND NOT (${isOwnFunctionSql('p')}))`;

export const volatileNamesSql: string = `ARRAY(
  SELECT DISTINCT ${asciiSql('proname')} FROM pg_catalog.pg_proc WHERE provolatile = 'v')`;

// SQL and PL/pgSQL can change neither without one of these words. A match only costs checks.
const schemaWords =
  /\b(create|alter|drop|truncate|grant|revoke|execute|cashe|do(?!\s+(nothing|update)\b))\b/i;
// SET is also part of UPDATE, so it counts only before the settings that matter.
const sessionWords = new RegExp(
  '\\b(set_config|reset|discard|set\\s+"?(session|local|role|schema|names|time|search_path' +
    '|timezone|[a-z]+style|lc_[a-z]+|extra_float_digits|bytea_output|client_encoding' +
    '|standard_conforming_strings|default_text_search_config|transform_null_equals' +
    '|array_nulls))\\b',
  'i',
);
/** A line that is only a comment. Inside a string or a block comment, it could not end that. */
const commentLines = /^[ \t]*--[^'"$*\r\n]*(?=[\r\n])/gm;

export class Routines {
  /** Any statement may reach such a function, through a trigger or a view. */
  readonly mayChangeSession: boolean;
  /** The keys of those that may change the schema, also through others. */
  readonly #changingSchema = new Set<string>();

  constructor(routines: readonly Routine[] = []) {
    const others: (readonly [key: string, code: string])[] = [];
    for (const [name, source] of routines) {
      const code = source?.replace(commentLines, '');
      if (code === undefined || schemaWords.test(code)) this.#changingSchema.add(keyOf(name));
      else others.push([keyOf(name), code]);
    }
    const hasDdl = this.#changingSchema.size > 0;
    this.mayChangeSession = hasDdl || others.some(([, code]) => sessionWords.test(code));
    if (!hasDdl) return;
    const callers = new Map(routines.map(([name]) => [keyOf(name), new Set<string>()]));
    for (const [key, code] of others) for (const word of wordsIn(code)) callers.get(word)?.add(key);
    for (const key of this.#changingSchema) {
      for (const caller of callers.get(key)!) this.#changingSchema.add(caller);
    }
    // The text of EXECUTE does not show what its prepared statement calls.
    this.#changingSchema.add('execute');
  }

  /** Whether the statement names a function that may run DDL. */
  mayChangeSchema(text: string): boolean {
    const keys = this.#changingSchema;
    return keys.size > 0 && wordsIn(text).some((word) => keys.has(word));
  }
}

/**
 * Knows the functions that cannot write. PostgreSQL rejects a write in a function that is not
 * volatile, but lets that function call a volatile one.
 */
export class ReadOnlyRoutines {
  readonly #routines: readonly Routine[];
  readonly #volatileNames: readonly string[];
  readonly #verdicts = textCache<{ readonly mayWrite: boolean }>(() => 1);
  /** Computed at the first use, because most processes never need it. */
  #names: ReadonlySet<string> | undefined;

  constructor(routines: readonly Routine[] = [], volatileNames: readonly string[] = []) {
    this.#routines = routines;
    this.#volatileNames = volatileNames;
  }

  mayCallWriter(text: string): boolean {
    const verdict = this.#verdicts.get(text) ?? { mayWrite: !this.#callsOnlyReaders(text) };
    this.#verdicts.set(text, verdict);
    return verdict.mayWrite;
  }

  #callsOnlyReaders(text: string): boolean {
    try {
      return allNodesIn(parseStatements(text)).every(
        (node) => !('FuncCall' in node) || this.#isReadOnly(namesOf(node.FuncCall.funcname)),
      );
    } catch {
      return false;
    }
  }

  #isReadOnly(names: readonly string[]): boolean {
    const builtIn = names.join('.').replace(/^pg_catalog\./, '');
    this.#names ??= this.#findNames();
    return readOnlyFunctions.has(builtIn) || this.#names.has(names.at(-1)!);
  }

  #findNames(): ReadonlySet<string> {
    const own = new Set(this.#routines.map(([name]) => name));
    const volatile = this.#volatileNames.filter(
      (one) => own.has(one) || !readOnlyFunctions.has(one),
    );
    // The text of EXECUTE does not show what it calls.
    const writers = new Set(['execute', ...volatile.map(keyOf)]);
    const callers = new Map(
      [...writers, ...[...own].map(keyOf)].map((key) => [key, new Set<string>()]),
    );
    for (const [name, source] of this.#routines) {
      const key = keyOf(name);
      if (source === null) writers.add(key);
      else if (!writers.has(key)) for (const word of wordsIn(source)) callers.get(word)?.add(key);
    }
    for (const key of writers) for (const caller of callers.get(key)!) writers.add(caller);
    return new Set([...own].filter((name) => !writers.has(keyOf(name))));
  }
}

/** A word that each call of this name contains, whether or not it is quoted. */
function keyOf(name: string): string {
  return wordsIn(name).reduce((longest, word) => (word.length > longest.length ? word : longest));
}

/** Every text has the empty word. PostgreSQL cuts a name after 63 bytes. */
function wordsIn(text: string): string[] {
  return ` ${text}`.split(/\W+/).map((word) => word.slice(0, 63).toLowerCase());
}

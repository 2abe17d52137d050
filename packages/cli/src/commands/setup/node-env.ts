/** Reads a host's `node.env` by the rules of systemd's EnvironmentFile=, which are not dotenv's. */
import { quoted } from '@cashe/codec';
import { environmentConfig, isOptionVariable, type Source } from '@cashe/server/config';
import { fail, readText } from './setup-files.js';

/** Quotes count only at the start of a value, or after other quotes. They can span lines. */
const QUOTED = /'([^']*)'?[ \t]*|"((?:\\.|[^"\\])*)"?[ \t]*/gs;
const VALUE: string = String.raw`(?<inQuotes>(?:${QUOTED.source})*)(?<bare>(?:\\.|[^\n])*)`;
const STATEMENT: RegExp = new RegExp(
  String.raw`[#;][^\n]*|(?<key>[^ \t\n][^=\n]*)(?:=[ \t]*${VALUE})?`,
  'gs',
);

/** Rejects shell syntax that systemd ignores or reads as a value. */
export function readEnvironment(file: string): string {
  const lines = readText(file).split(/\r\n?|\n/);
  for (const [at, line] of lines.entries()) {
    const place = `${file}, line ${at + 1}`;
    if (/^\s*export\s/.test(line)) fail(`${place}: remove "export", or systemd ignores the line`);
    if (/^\s*\w+\s*=(?:"[^"]*"|'[^']*'|[^"'])*#/.test(line)) {
      fail(`${place}: give the comment its own line, or put a value with # in quotes`);
    }
  }
  return lines.join('\n');
}

/** Returns the options that the node will get, and a warning for each one that it will miss. */
export function parseEnvironment(text: string): { source: Source; warnings: string[] } {
  const variables: Record<string, string> = {};
  const warnings: string[] = [];
  for (const { 0: statement, groups } of text.matchAll(STATEMENT)) {
    const { bare, inQuotes = '', key } = groups ?? {};
    const name = key?.replace(/[ \t]+$/, '');
    if (name === undefined) {
      if (statement.endsWith('\\'))
        warnings.push('a comment that ends in \\ may hide the next line');
    } else if (bare === undefined || !/^[a-z_]\w*$/i.test(name)) {
      warnings.push(`systemd ignores ${quoted(name)}; write NAME=VALUE`);
    } else {
      variables[name] = unquoted(inQuotes, bare);
      if (/\n\s*CASHE_\w+=/.test(statement)) {
        warnings.push(`${name} includes the next setting; check its quotes and backslashes`);
      }
      const meant = `CASHE_${name.toUpperCase().replace(/^C[ACEHS]{3,5}_(?=.*_)/, '')}`;
      if (!isOptionVariable(name) && isOptionVariable(meant))
        warnings.push(`${name} is not an option, but ${meant} is`);
    }
  }
  const { source, warnings: unknown } = environmentConfig(variables);
  return { source, warnings: [...warnings, ...unknown] };
}

function unquoted(inQuotes: string, bare: string): string {
  const start = inQuotes.replace(
    QUOTED,
    (_, single: string | undefined, double: string) =>
      single ?? double.replace(/\\\n|\\(["\\`$])/g, '$1'),
  );
  return start + bare.replace(/\\\n|\\(.)|[ \t]+$/g, '$1');
}

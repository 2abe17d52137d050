/** What earlier-releases.long.test.ts needs of a release, so that it does not have to build it. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import {
  documentedMetrics,
  install,
  optionTablesOf,
  printedTypes,
  programsOf,
  promisedMessages,
  resultOf,
  typeErrorsIn,
} from './checkout-facts.js';
import { packageOf } from './releases.js';

export interface ReleaseRecord {
  /** The SDK's calls, their options, and the source and flags of a pattern of rejected ones. */
  readonly calls: { call: string; options: string[]; unsupported?: [string, string] }[];
  /** The messages of `@cashe/proto` with their default values, by name. */
  readonly emptyMessages: Record<string, object>;
  readonly promisedMessages: string[];
  readonly metrics: string[];
  readonly printedTypes: string[];
  readonly programs: Record<string, string>;
  /** The type errors that the programs have with their own release. */
  readonly programErrors: string[];
  /** The output of list-configurations.mjs. */
  readonly configurations: {
    accepted: object[];
    untried: string[];
    files: [string, string][];
    smallest: object[];
  };
  /** The output of list-uses.mjs. */
  readonly uses: { valid: string[]; validShare: number; invalidInferred: string[] };
}

/** Makes the record of the release that is built in `home`. */
export async function makeRecord(home: string, scratch: string): Promise<ReleaseRecord> {
  const programs = programsOf(home);
  const messages = Object.entries(packageOf(home, '@cashe/proto')).filter(([, one]) => one.encode);
  return {
    calls: Object.entries(optionTablesOf(home)).map(([call, { rules, unsupported }]) => ({
      call,
      options: Object.keys(rules),
      unsupported: unsupported && [unsupported.source, unsupported.flags],
    })),
    emptyMessages: Object.fromEntries(messages.map(([name, one]) => [name, one.create()])),
    promisedMessages: promisedMessages(home),
    metrics: documentedMetrics(home),
    printedTypes: await printedTypes(home),
    programs: Object.fromEntries(programs),
    programErrors: await typeErrorsIn(install(programs, home, scratch)),
    configurations: await resultOf('list-configurations.mjs', home),
    uses: await resultOf('list-uses.mjs', home),
  };
}

const fileOf = (release: string): string => join(__dirname, 'records', `${release}.json.br`);

/** JSON has no form for the bigints and bytes of messages. */
function tagged(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const original = this[key];
  if (typeof original === 'bigint') return { $bigint: String(original) };
  return original instanceof Uint8Array ? { $bytes: [...original] } : value;
}

function untagged(_key: string, value): unknown {
  if (value?.$bigint !== undefined) return BigInt(value.$bigint);
  return value?.$bytes === undefined ? value : Buffer.from(value.$bytes);
}

export function writeRecord(release: string, record: ReleaseRecord): void {
  const params = { [constants.BROTLI_PARAM_QUALITY]: 9, [constants.BROTLI_PARAM_LGWIN]: 24 };
  mkdirSync(dirname(fileOf(release)), { recursive: true });
  writeFileSync(fileOf(release), brotliCompressSync(JSON.stringify(record, tagged), { params }));
}

export function readRecord(release: string): ReleaseRecord {
  if (!existsSync(fileOf(release))) {
    throw new Error(
      `${release} has no record: run RECORD_RELEASE=${release} npx jest release-records`,
    );
  }
  return JSON.parse(String(brotliDecompressSync(readFileSync(fileOf(release)))), untagged);
}

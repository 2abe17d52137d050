// Every method of cashe.v1.KV has the same name and options in the SDK, namespaces, the OpenAPI
// document and the CLI help.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Cashe, connect } from '@cashe/client';
import { CountRange, DeleteRequest, KVService, ScanRange, SetRequest, Step } from '@cashe/proto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { optionTables } from '../../../../client/test/support/option-tables.js';
import type { Actions } from '../../../src/program/actions.js';
import { runProgram } from '../../../src/program/program.js';
import { fakeIo } from '../../support/io.js';

type Verb = Exclude<keyof typeof KVService, 'session' | 'execute' | 'subscribe'>;

/** Execute and Subscribe are left out: they follow Redis's commands, and are not about keys. */
const verbs = Object.keys(KVService).filter(
  (name) => !['session', 'execute', 'subscribe'].includes(name),
) as Verb[];
/** Options that exist only in the SDK. */
const local = ['as', 'failOpen', 'onProgress', 'signal', 'timeoutMs'];
let cashe: Cashe;

beforeAll(async () => {
  cashe = await connect({ endpoints: ['127.0.0.1:1'], lazy: true });
});
afterAll(() => cashe.close());

function optionsOf(verb: Verb): string[] {
  return Object.keys(optionTables[verb].rules).filter((option) => !local.includes(option));
}

const joined = (name: string, by: string): string =>
  name.replace(/[A-Z]/g, (letter) => by + letter.toLowerCase());

/** The SDK options that `text` mentions neither by their own name nor by an alias. */
function missing(verb: Verb, text: string, names: Readonly<Record<string, string>>): string[] {
  return optionsOf(verb).filter((option) => {
    const known = [
      option,
      joined(option, '_'),
      `--${joined(option, '-')}`,
      names[option] ?? option,
    ];
    return !known.some((name) => text.includes(name));
  });
}

describe('a command', () => {
  it('has the same name in the SDK and in namespaces', () => {
    const space = Object.getOwnPropertyNames(cashe.namespace('n').constructor.prototype);
    expect(verbs.filter((verb) => !(verb in cashe))).toEqual([]);
    // A namespace has `keys` and `entries` instead of `scan`.
    expect(verbs.filter((verb) => !space.includes(verb))).toEqual(['scan']);
    expect(space).toEqual(expect.arrayContaining(['keys', 'entries', 'getEntry', 'getOrSet']));
  });

  it.each(verbs)('has the same options over gRPC: %s', (verb) => {
    const request = KVService[verb].requestDeserialize(Buffer.alloc(0));
    const nested = { step: Step, range: verb === 'count' ? CountRange : ScanRange };
    const entry = verb === 'setMany' ? SetRequest : DeleteRequest;
    const parts = Object.entries({ ...nested, entries: entry }).flatMap(([name, part]) =>
      name in request ? Object.keys(part.fromPartial({})) : [],
    );
    const text = [...Object.keys(request), ...parts].join(' ');
    expect(missing(verb, text, { after: 'positions' })).toEqual([]);
  });

  it.each(verbs)('has the same options over REST: %s', (verb) => {
    const file = join(__dirname, '../../../../../docs/openapi.json');
    const { paths } = JSON.parse(readFileSync(file, 'utf8')) as {
      readonly paths: Readonly<Record<string, Readonly<Record<string, { operationId: string }>>>>;
    };
    const operations = Object.values(paths).flatMap((methods) => Object.values(methods));
    // In REST, `has` is a HEAD request, and the multi-key commands share the batch route.
    const id = verb === 'has' ? 'get-head' : verb.endsWith('Many') ? 'batch' : verb;
    const text = JSON.stringify(operations.find(({ operationId }) => operationId === id) ?? '');
    const conditions = {
      ifAbsent: 'If-None-Match: *',
      ifPresent: 'If-Match: *',
      ifRevision: 'If-Match',
    };
    const names = { ...conditions, tags: 'Cashe-Tags', ttlMs: '"ttl"' };
    expect([text.length > 2, missing(verb, text, names)]).toEqual([true, []]);
  });

  it.each(verbs)('has the same options on the command line: %s', async (verb) => {
    const io = fakeIo();
    const code = await runProgram([joined(verb, '-'), '--help'], {} as Actions, io, '1');
    const text = io.out.join('');
    expect(code).toBe(0);
    expect(text).toMatch(new RegExp(`^Usage: cashe ${joined(verb, '-')}[ |]`));
    const names = { consistency: '--stale', previousValues: '--previous', ttlMs: '--ttl' };
    // `scan` includes values only with --json, and `set-many` takes its options in the JSON input.
    const isInJson = verb === 'setMany';
    expect(isInJson ? [] : missing(verb, text, { ...names, keysOnly: '--json' })).toEqual([]);
  });
});

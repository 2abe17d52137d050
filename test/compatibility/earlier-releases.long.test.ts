// What worked with an earlier release must work with the current build: its configurations, its
// TypeScript, its examples, and alerts on its log and metrics. The releases are not built:
// their side comes from records/. Runs on dist: build first.
import { execFile } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { freePorts } from '@cashe/bench';
import { connect } from '@cashe/client';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { ServerProcess } from '../processes/support/server-process.js';
import {
  documentedMetrics,
  install,
  newScratch,
  optionTablesOf,
  printedTypes,
  promisedMessages,
  resultOf,
  typeErrorsIn,
} from './checkout-facts.js';
import { type ReleaseRecord, readRecord } from './release-record.js';
import { commandOf, current, once, packageOf, releases } from './releases.js';

const run = promisify(execFile);

/**
 * The uses that no declaration can serve for all releases.
 * docs/operating/upgrading-old.md names each.
 * An exception holds only up to its release, or it would also hide new breaks of the same type.
 */
const unservable = {
  '0.4.0': [/^\(\): (client\.(Transaction)?Commands|server\.HostConfig|raft\.RaftCore)\b/],
  '0.7.0': [
    /\{ transaction: \(first\) =>/,
    /^\(x: [\w<]+\.(BackupStart|EntryHeader|EntryPayload|SplitGroupCommand)\b[^)]*\): \{/,
    /^\(x: \w+\.(CommandOp|GetOverviewResponse|GroupNotice)\) => x\.(request|nodes|state) /,
  ],
  // Inferring T from `ttlMsOf` again would break programs of 0.10.0 that infer it from the result.
  // docs/operating/upgrading.md names this one.
  '0.9.0': [/\(\{ ttlMsOf: \(v: \{ id: number }\) => v\.id }\); rows satisfies /],
};

let scratch = '';
beforeAll(() => {
  scratch = newScratch();
});
afterAll(() => fs.rmSync(scratch, { recursive: true, force: true }));

const recordOf = once(readRecord);

/** Gives the script one part of all records, and returns what is broken, by release. */
const check = once(async (script: string, part: keyof ReleaseRecord) => {
  const file = join(scratch, `${part}.json`);
  fs.writeFileSync(file, JSON.stringify(releases.map((release) => recordOf(release)[part])));
  const broken: string[][] = await resultOf(script, file, current);
  return Object.fromEntries(releases.map((release, at) => [release, broken[at]]));
});

async function withNode<T>(
  options: object,
  use: (addresses: { client: string; rest: string }) => Promise<T>,
): Promise<T> {
  const home = fs.mkdtempSync(join(scratch, 'node-'));
  const [client, raft, rest, redis] = (await freePorts(4)).map((port) => `127.0.0.1:${port}`);
  const sections = {};
  for (const [key, value] of Object.entries(options)) {
    const [section, name] = key.split('.');
    sections[section] = { ...sections[section], [name]: value };
  }
  fs.writeFileSync(join(home, 'cashe.json'), JSON.stringify(sections));
  const files = [`--config=${join(home, 'cashe.json')}`, `--data-dir=${join(home, 'data')}`];
  const ports = [`--listenaddr=${client}`, `--raftaddr=${raft}`, `--restaddr=${rest}`];
  const node = new ServerProcess([...files, ...ports, `--redisaddr=${redis}`], commandOf(current));
  try {
    await node.serves();
    return await use({ client, rest });
  } finally {
    await node.kill();
  }
}

/** The built code that can log, without its comments. */
function codeOf(checkout: string): string {
  return ['server', 'host', 'execution', 'wal']
    .map((name) => join(checkout, 'node_modules/@cashe', name, 'dist'))
    .filter((dist) => fs.existsSync(dist))
    .flatMap((dist) => fs.readdirSync(dist, { recursive: true }).map((file) => join(dist, file)))
    .filter((file) => file.endsWith('.js') && fs.existsSync(sourceOf(file)))
    .map((file) => fs.readFileSync(file, 'utf8').replace(/^\s*(\/\/|\/?\*).*$/gm, ''))
    .join('\n');
}

const sourceOf = (file: string): string => file.replace(/\/dist\/(.*)\.js$/, '/src/$1.ts');

const allPrograms = once(() =>
  install(
    releases.flatMap((release) => Object.entries(recordOf(release).programs)),
    current,
    scratch,
  ),
);
const currentTypeErrors = once(() => typeErrorsIn(allPrograms()));
const currentCode = once(() => codeOf(current));
const startsWithOptions = once((options: object) => withNode(options, async () => {}));
const currentPrintedTypes = once(() => printedTypes(current));
const currentMetrics = once(() =>
  withNode({}, async ({ rest }) => (await fetch(`http://${rest}/metrics`)).text()),
);

it('runs the examples of all releases', async () => {
  const examples = fs.readdirSync(allPrograms()).filter((name) => name.endsWith('.mjs'));
  expect(examples.length).toBeGreaterThan(5);
  await withNode({}, async ({ client }) => {
    await using cashe = await connect({ endpoints: [client], timeoutMs: 100_000 });
    const options = { cwd: allPrograms(), env: { ...process.env, CASHE_ENDPOINT: client } };
    for (const name of examples) {
      expect((await run(process.execPath, [name], options)).stdout).not.toBe('');
      // Another version of the example uses the same keys.
      await cashe.commands.flushall();
    }
  });
});

describe.each(releases)('release %s', (release) => {
  it('has no configuration that is now rejected', async () => {
    const { accepted, untried, smallest } = recordOf(release).configurations;
    const broken = (await check('check-options.mjs', 'configurations'))[release];
    expect(broken.slice(0, 20)).toEqual([]);
    expect(accepted.length).toBeGreaterThan(5000);
    // The files in configs/ have lists of initial members.
    expect(untried).toEqual(['cluster.genesis']);
    for (const options of smallest) await startsWithOptions(options);
  });

  it('ignored no property that a call now rejects as an invalid option', () => {
    const now = optionTablesOf(current);
    const rejected = recordOf(release).calls.flatMap(({ call, options, unsupported }) =>
      Object.keys(now[call].rules)
        .filter((name) => !options.includes(name))
        .filter((name) => !(unsupported && new RegExp(...unsupported).test(name)))
        .filter((name) => !now[call].addedLater?.includes(name))
        .map((name) => `${name} of ${call}`),
    );
    expect(rejected).toEqual([]);
  });

  it('has no use of its declarations that no longer compiles', async () => {
    const { valid, validShare } = recordOf(release).uses;
    const broken = (await check('check-types.mjs', 'uses'))[release];
    const excused = releases
      .slice(releases.indexOf(release))
      .flatMap((one) => unservable[one] ?? []);
    const unexpected = broken.filter((use) => !excused.some((pattern) => pattern.test(use)));
    expect(unexpected.slice(0, 20)).toEqual([]);
    expect(valid.filter((use) => !use.startsWith('export ')).length).toBeGreaterThan(5000);
    expect(validShare).toBeGreaterThan(0.9);
  });

  it('has messages that still encode, without the fields that were added since', () => {
    const now = packageOf(current, '@cashe/proto');
    const messages = Object.entries(recordOf(release).emptyMessages);
    expect(messages.length).toBeGreaterThan(100);
    for (const [name, message] of messages) {
      const encoded = [now[name].encode(message).finish().length, now[name].toJSON(message)];
      expect([name, ...encoded]).toEqual([name, 0, {}]);
    }
  });

  it('printed no option as JSON whose value now has another type', async () => {
    const [before, now] = [recordOf(release).printedTypes, await currentPrintedTypes()];
    expect(before.length).toBeGreaterThan(30);
    expect(before.filter((option) => !now.includes(option))).toEqual([]);
  });

  it('has examples that still compile', async () => {
    const { programs, programErrors } = recordOf(release);
    expect(Object.keys(programs).length).toBeGreaterThan(5);
    const errors = (await currentTypeErrors()).filter((one) => one.split('(')[0] in programs);
    expect(errors.filter((error) => !programErrors.includes(error))).toEqual([]);
  });

  it('promised log messages that are still promised and logged', () => {
    const messages = recordOf(release).promisedMessages;
    expect(messages.length).toBeGreaterThan(15);
    const [promised, code] = [promisedMessages(current), currentCode()];
    const parts = ['cannot start', 'the logs have diverged', 'CLUSTER_MISMATCH'];
    const isLogged = (text: string): boolean =>
      code.includes(parts.includes(text) ? text : `'${text}'`);
    expect(messages.filter((text) => !promised.includes(text) || !isLogged(text))).toEqual([]);
  });

  it('exported metrics that are still exported, with their types and labels', async () => {
    const [before, now] = [recordOf(release).metrics, documentedMetrics(current)];
    expect(before.length).toBeGreaterThan(50);
    const scraped = await currentMetrics();
    const isExported = (line: string): boolean =>
      line.startsWith('# TYPE') ? scraped.includes(`${line}\n`) : now.includes(line);
    expect(before.filter((line) => !isExported(line))).toEqual([]);
  });
});

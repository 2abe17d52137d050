/** `npm run bench -- hit`: the time of an ordinary request that reads a few cached rows. */
import { tmpdir } from 'node:os';
import { checkPeersInstalled } from '../caching/peers.js';
import {
  listOf,
  parseCommand,
  runCommand,
  say,
  secondsOf,
  wholeNumber,
} from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import { grouped, markdownTable } from '../common/table.js';
import { Delays } from '../delays/delays.js';
import { arrivalsMs, type LightSample, type LightSubject, lightRun } from '../light/light-run.js';
import { withOwned } from '../rounds/measure.js';
import { median, ratiosOf } from '../rounds/ratios.js';
import { casheSubjects, etcdSubject, ROW_COUNT, redisSubject, type Subject } from './subjects.js';

const CASES = [
  'etcd',
  'get',
  'cached',
  'scope',
  'lease',
  'follower',
  'port-leader',
  'port-follower',
];

const usage = `usage: npm run bench -- hit [options]

Times requests that arrive at random, too seldom to share a batch, and read a few rows one after the
other. Every read is a hit, and is checked. Each case alternates with one Redis without persistence.
Needs Linux, redis-server, and for etcd also etcd and npm ci --prefix tools/bench/peers.

  etcd            three nodes of etcd, through etcd3 on the leader
  get             the SDK's get
  cached, scope   a cached function, without and with a scope for each request
  lease           a cached function with near: { lease: true }
  follower        the SDK's get, with readFrom naming a follower's zone
  port-leader     ioredis on the leader's Redis port; port-follower on a follower's

  --cases LIST        default all
  --round-trip-us N   added to each round trip between any two processes; default 0
  --reads N           per request; default 4
  --bytes N           of text in a row; default 200
  --rate N            requests per second; default 200
  --seconds N         duration of each run; default 2
  --rounds N          default 3
  --warm-up N         seconds per case, half at full speed and half at the rate; default 8
  --data-dir DIR      default the system's temporary directory`;

function requestsOf({ name, read, servers, wrap }: Subject, reads: number): LightSubject {
  const request = async (): Promise<void> => {
    for (let count = 0; count < reads; count++) {
      const id = Math.floor(Math.random() * ROW_COUNT);
      if ((await read(id))?.id !== id) throw new Error(`${name} returned a wrong row for ${id}`);
    }
  };
  return { title: name, processes: servers, call: wrap ? () => wrap(request) : request };
}

function report(samples: ReadonlyMap<string, LightSample[]>, readsPerSecond: number): string {
  const of = (title: string, name: keyof LightSample): number[] =>
    samples.get(title)?.map((sample) => sample[name]) ?? [];
  const rows = [...samples.keys()].map((title) => {
    const ratio = ratiosOf(of(title, 'p50Ms'), of('redis', 'p50Ms'));
    return [
      title,
      grouped(1_000 * median(of(title, 'p50Ms'))),
      `${ratio.median.toFixed(2)} (${ratio.min.toFixed(2)}-${ratio.max.toFixed(2)})`,
      grouped(1_000 * median(of(title, 'p99Ms'))),
      grouped((10_000 * median(of(title, 'corePercent'))) / readsPerSecond),
    ];
  });
  const header = ['Case', 'Median request, µs', 'To Redis', 'p99, µs', "Servers' CPU µs per read"];
  return markdownTable([header, ...rows]);
}

async function run(args: readonly string[]): Promise<number> {
  const text = (value: string) => ({ type: 'string', default: value }) as const;
  const { values } = parseCommand({
    args: [...args],
    options: {
      cases: text(CASES.join()),
      'round-trip-us': text('0'),
      reads: text('4'),
      bytes: text('200'),
      rate: text('200'),
      seconds: text('2'),
      rounds: text('3'),
      'warm-up': text('8'),
      'data-dir': text(tmpdir()),
      help: { type: 'boolean' },
    },
  });
  if (values.help) {
    say(usage);
    return 0;
  }
  const cases = listOf('cases', values.cases, CASES);
  const roundTripUs = wholeNumber('round-trip-us', values['round-trip-us'], 0, 200_000);
  const reads = wholeNumber('reads', values.reads, 1, 1_000);
  const padding = 'x'.repeat(wholeNumber('bytes', values.bytes, 0, 500_000));
  const rate = wholeNumber('rate', values.rate, 1, 10_000);
  const seconds = secondsOf('seconds', values.seconds);
  const rounds = wholeNumber('rounds', values.rounds, 1, 99);
  const halfWarmUp = secondsOf('warm-up', values['warm-up']) / 2;
  const dataDir = values['data-dir'];
  if (cases.includes('etcd')) checkPeersInstalled(['etcd3']);
  say(machineText(describeMachine(dataDir)));
  await withOwned(async (own) => {
    const delays = new Delays(roundTripUs / 1_000);
    const setup = { dataDir, delays, own, rowOf: (id: number) => ({ id, text: padding }) };
    const subjects = [
      await redisSubject(setup),
      ...(cases.includes('etcd') ? [await etcdSubject(setup)] : []),
      ...(await casheSubjects(setup)).filter(({ name }) => cases.includes(name)),
    ].map((subject) => requestsOf(subject, reads));
    for (const one of subjects) {
      const untilMs = performance.now() + 1_000 * halfWarmUp;
      while (performance.now() < untilMs) await one.call(0);
    }
    for (const one of subjects) await lightRun(one, arrivalsMs(rate, halfWarmUp), halfWarmUp);
    const samples = new Map(subjects.map(({ title }): [string, LightSample[]] => [title, []]));
    for (let round = 0; round < rounds; round++) {
      const arrivals = arrivalsMs(rate, seconds);
      for (const one of subjects) {
        samples.get(one.title)?.push(await lightRun(one, arrivals, seconds));
      }
    }
    say(`\n${report(samples, rate * reads)}`);
  });
  return 0;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('hit', usage, () => run(args));
}

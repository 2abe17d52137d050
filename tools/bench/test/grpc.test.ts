import { describe, expect, it } from '@jest/globals';
import { selectCases } from '../src/grpc/cases.js';
import { parseH2load } from '../src/grpc/h2load.js';
import { summary, unaryTable } from '../src/grpc/report.js';
import type { Series } from '../src/rounds/rounds.js';
import type { Sample } from '../src/rounds/trial.js';

describe('--cases', () => {
  it('takes whole names, with * for any text', () => {
    const { unary, clients } = selectCases('*set-1mb-*,get-64b-1');
    expect(unary.map(({ name }) => name)).toEqual(['get-64b-1', 'set-1mb-1', 'set-1mb-10']);
    expect(clients.map(({ name }) => name)).toEqual(['clients-set-1mb-10']);
    expect(() => selectCases('set-64b-1,set-(')).toThrow('no case that matches set-(');
  });
});

describe('the output of h2load', () => {
  const load = { url: 'http://node/Set', calls: 100, responseBytes: 8 };
  const output = (time: string, succeeded: number, bytes: number): string =>
    [
      `finished in ${time}, 400.00 req/s, 9.10KB/s`,
      `requests: 100 total, 100 started, 100 done, ${succeeded} succeeded, 0 failed`,
      `traffic: 3.91KB (4000) total, 300B (300) headers (space savings 90%), 1KB (${bytes}) data`,
    ].join('\n');

  it.each([
    ['250.00ms', 0.25],
    ['1.50s', 1.5],
    ['500us', 0.0005],
  ])('has the duration %s', (time, seconds) => {
    expect(parseH2load(output(time, 100, 800), load)).toEqual({ ops: 100, seconds });
  });

  it('shows a gRPC error, although its HTTP status is 200', () => {
    expect(() => parseH2load(output('1s', 100, 792), load)).toThrow('1 of 100 calls to http');
  });

  it('shows a reset stream', () => {
    expect(() => parseH2load(output('1s', 97, 800), load)).toThrow('3 of 100 calls');
  });

  it('is rejected if a figure is missing', () => {
    expect(() => parseH2load('finished in 1s, 5 succeeded', load)).toThrow('unexpected output');
  });
});

describe('the report', () => {
  const series = (caseName: string, system: string, ...rates: number[]): Series => ({
    caseName,
    system,
    samples: rates.map((rate) => ({ rate }) as Sample),
  });
  const all = [
    series('set-64b-1', 'Cashe', 700, 800, 900),
    series('set-64b-1', 'etcd', 1_000, 1_000, 1_000),
    series('get-64b-1', 'Cashe', 3_000, 3_000, 3_000),
    series('get-64b-1', 'etcd', 2_000, 2_000, 2_000),
    series('lease-64b-1', 'Cashe', 6_000, 6_000, 6_000),
  ];
  const { unary } = selectCases('*-64b-1');

  it("compares both kinds of reads with etcd's one", () => {
    const lines = unaryTable(all, unary, 'etcd', 'rate').replace(/ +/g, ' ').split('\n');
    expect(lines.toSpliced(1, 1)).toEqual([
      '| Calls | Set: Cashe | etcd | Ratio | Quorum get: Cashe | etcd | Ratio ' +
        '| Lease get: Cashe | Ratio |',
      '| 64 B, one at a time | 800 | 1,000 | 0.80 (0.70-0.90) | 3,000 | 2,000 | 1.50 (1.50-1.50) ' +
        '| 6,000 | 3.00 (3.00-3.00) |',
    ]);
  });

  it('names the lost cases, and keeps lease reads out of the range', () => {
    expect(summary(all, unary, 'etcd').split('\n')).toEqual([
      'Sets and quorum gets: 0.80 to 1.50 times the rate of etcd. Cashe loses 1 of 2.',
      '- Set, 64 B, one at a time: 0.80',
      'Lease gets: 3.00 to 3.00 times the rate of etcd. Cashe loses 0 of 1.',
    ]);
  });
});

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { getHeapStatistics } from 'node:v8';
import { expect, it } from '@jest/globals';
import { HEADERS_PER_GC_MIN, headerCounter } from '../../src/node-internals/header-garbage.js';

it('starts a GC after enough headers, and then counts anew', () => {
  let starts = 0;
  const count = headerCounter(() => starts++);
  const counts = [
    HEADERS_PER_GC_MIN - 1,
    1,
    HEADERS_PER_GC_MIN - 1,
    getHeapStatistics().heap_size_limit,
  ];
  const seen = counts.map((headers) => {
    count(headers);
    return starts;
  });
  expect(seen).toEqual([0, 1, 1, 2]);
});

it.each([true, false])('makes V8 collect far below its own limit (asked: %s)', (isAsked) => {
  const built = pathToFileURL(join(__dirname, '../../dist/node-internals/header-garbage.js'));
  const program = `
    const { headerCounter } = await import('${built}');
    headerCounter()(${isAsked ? HEADERS_PER_GC_MIN : 1});
    const kept = [];
    for (let at = 0; at < 1e6; at++) kept.push({ at });`;
  const flags = [
    '--trace-incremental-marking',
    '--initial-old-space-size=512',
    '--input-type=module',
  ];
  const trace = execFileSync(process.execPath, [...flags, '--eval', program], { encoding: 'utf8' });
  expect(trace.includes('[IncrementalMarking] Start')).toBe(isAsked);
});

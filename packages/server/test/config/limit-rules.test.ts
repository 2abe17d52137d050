// Tests that timings and sizes which would cause endless elections or a stalled log are rejected at
// startup, with an error that names the option that was set.
import { describe, expect, it } from '@jest/globals';
import { effectiveValues } from '../../src/config/effective.js';
import { tailError } from '../../src/config/limit-rules.js';
import { type OptionKey, optionSpecs } from '../../src/config/schema.js';
import { errorOf, resolve } from '../support/config.js';

type Values = { readonly [K in OptionKey]?: unknown };

describe('incompatible options', () => {
  it.each<[Values, string]>([
    [{ 'raft.heartbeat_ms': 45 }, 'raft.heartbeat_ms: 45 is not a multiple of raft.tick_ms'],
    [{ 'raft.tick_ms': 15 }, 'raft.tick_ms: 40 is not a multiple of raft.tick_ms, which is 15'],
    [{ 'raft.stickiness_ms': 70 }, 'raft.stickiness_ms: raft.stickiness_ms (70) must be two'],
    [{ 'raft.heartbeat_ms': 90 }, 'raft.heartbeat_ms: raft.stickiness_ms (160) must be two'],
    [{ 'raft.election_ms_min': 150 }, 'raft.election_ms_min: raft.election_ms_min (150) must not'],
    [{ 'raft.stickiness_ms': 210 }, 'raft.stickiness_ms: raft.election_ms_min (200) must not be'],
    [{ 'raft.election_ms_max': 230 }, 'raft.election_ms_max: raft.election_ms_max (230) must be'],
    [{ 'raft.election_ms_min': 300 }, 'raft.election_ms_min: raft.election_ms_max (320) must be'],
    [{ 'raft.tail_bytes_max': '4MiB' }, 'raft.tail_bytes_max: raft.tail_bytes_max (4MiB) must'],
    [
      { 'raft.proposal_bytes_max': '61MiB', 'raft.tail_bytes_max': '64MiB' },
      'raft.tail_bytes_max: raft.tail_bytes_max (64MiB) must hold raft.proposal_bytes_max ' +
        '(61MiB) and one largest entry (4MiB)',
    ],
    [{ 'raft.segment_bytes': 33_554_433 }, 'raft.segment_bytes: 33554433 is not a multiple of'],
    [{ 'raft.segment_bytes': '4MiB' }, 'raft.segment_bytes: must be a number of bytes from'],
    [{ 'raft.wal_bytes_max': '100MiB' }, 'raft.wal_bytes_max: raft.wal_bytes_max (100MiB) must'],
    [{ 'raft.snapshot_bytes': '4GiB', 'raft.wal_bytes_max': '4GiB' }, '(4GiB) must hold raft.snap'],
    [{ 'raft.tick_ms': 0 }, 'raft.tick_ms: must be an integer from 5 to 1000 (ms), or a duration'],
    [{ 'limits.stream_bytes_max': '2GiB', 'limits.total_bytes_max': '1GiB' }, 'must not be above'],
    [{ 'limits.total_bytes_max': '1MiB' }, 'limits.total_bytes_max: must be a number of bytes'],
    [{ 'limits.call_deadline_ms': 200, 'limits.call_deadline_ms_max': 100 }, '(200) must not be'],
    [{ 'limits.connections_max': 0 }, 'limits.connections_max: must be an integer from 1 to'],
    [{ 'limits.connection_bytes_max': '2GiB', 'limits.held_bytes_max': '1GiB' }, 'must not be'],
    [{ 'logging.file': 'a', 'logging.error_file': 'a' }, 'logging.error_file: is logging.file'],
    [{ 'logging.file_bytes_max': 10 }, 'logging.file_bytes_max: must be a number of bytes from'],
  ])('%j are rejected', (values, message) => {
    expect(errorOf(() => resolve(values))).toContain(message);
  });

  it('are accepted when they are changed together', () => {
    const slow = {
      'raft.tick_ms': 50,
      'raft.heartbeat_ms': 200,
      'raft.stickiness_ms': 800,
      'raft.election_ms_min': 1000,
      'raft.election_ms_max': 2000,
    };
    expect(resolve(slow).options.raft).toMatchObject({ tickMs: 50, electionMsMax: 2000 });
  });

  it('include a log tail that is too small for the value size limit', () => {
    const mib = 1024 * 1024;
    const sizes = { proposalBytesMax: 4 * mib, tailBytesMax: 9 * mib };
    expect(tailError(sizes, mib)).toBeUndefined();
    expect(tailError(sizes, 8 * mib)).toContain('raft.tail_bytes_max (9MiB) must hold');
  });
});

describe('a default', () => {
  const mib = 1024 * 1024;

  it.each<[Values, object]>([
    [{ 'limits.held_bytes_max': '512MiB' }, { traffic: { connectionBytesMax: 512 * mib } }],
    [{ 'limits.connection_bytes_max': '2GiB' }, { traffic: { totalBytesMax: 2048 * mib } }],
    [{ 'limits.stream_bytes_max': '1GiB' }, { totalBytesMax: 1024 * mib }],
    [{ 'limits.call_deadline_ms_max': 100 }, { callDeadlineMs: 100 }],
    [{ 'limits.call_deadline_ms': 90_000 }, { callDeadlineMsMax: 90_000 }],
    [{ 'limits.call_deadline_ms': 200 }, { callDeadlineMsMax: 60_000 }],
    [{ 'raft.tail_bytes_max': '32MiB' }, { proposalBytesMax: 28 * mib }],
    [{ 'raft.proposal_bytes_max': '61MiB' }, { tailBytesMax: 65 * mib }],
    [{ 'raft.wal_bytes_max': '300MiB' }, { snapshotBytes: 172 * mib }],
  ])('yields to %j as far as it must', (values, expected) => {
    const { limits, raft } = resolve(values).options;
    expect({ ...limits, ...raft }).toMatchObject(expected);
  });

  it('is printed with the value that it has yielded to', () => {
    const effective = effectiveValues(resolve({ 'limits.call_deadline_ms_max': 100 }));
    expect(effective).toContainEqual(
      expect.objectContaining({ key: 'limits.call_deadline_ms', value: 100 }),
    );
  });
});

describe('timeouts', () => {
  // At 1 ms, each of these would disconnect the node or make it fail every request.
  it.each([
    'limits.output_stall_ms',
    'limits.connection_idle_ms',
    'limits.call_deadline_ms',
    'limits.call_deadline_ms_max',
    'limits.handshake_ms_max',
    'limits.connection_age_ms',
    'raft.slow_sync_ms',
  ] as const)('%s has a workable minimum', (key) => {
    const { schema, fallback } = optionSpecs[key];
    expect(schema.safeParse('1').success).toBe(false);
    expect(schema.safeParse(String(fallback)).success).toBe(true);
  });
});

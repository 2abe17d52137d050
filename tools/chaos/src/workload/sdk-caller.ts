/** Makes calls through the SDK and records them in the history. */
import { type Cashe, CasheError } from '@cashe/client';
import type { HistoryOutcome, HistoryResult } from '@cashe/simulator';
import type { Call, Recorder } from '../check/recorder.js';
import type { Plan } from './plan.js';
import { StallMeter } from './stall-meter.js';

export const sdkTimeoutMs = 3_000;
/** Slack on the deadline check, because clients compete with the nodes for CPU. */
const settleSlackMs = 3_000;
/** Error codes that faults can cause. Any other code is a violation. */
const expectedCodes: readonly string[] = [
  'UNAVAILABLE',
  'DEADLINE_EXCEEDED',
  'UNKNOWN_OUTCOME',
  'ABORTED',
];

export async function callSdk(cashe: Cashe, recorder: Recorder, plan: Plan): Promise<void> {
  const startMs = performance.now();
  const stalls = new StallMeter();
  let stalledMs = 0;
  try {
    await (plan.kind === 'one'
      ? callOne(cashe, recorder, plan.call)
      : callMany(cashe, recorder, plan.calls));
  } finally {
    stalledMs = stalls.end();
  }
  const tookMs = performance.now() - startMs - stalledMs;
  if (tookMs > sdkTimeoutMs + settleSlackMs) {
    recorder.anomaly(`a call settled after ${Math.round(tookMs)} ms (timeout ${sdkTimeoutMs} ms)`);
  }
}

async function callOne(cashe: Cashe, recorder: Recorder, call: Call): Promise<void> {
  const id = recorder.begin(call);
  try {
    recorder.settle(id, 'ok', await resultOf(cashe, call));
  } catch (error) {
    fail(recorder, id, call, error);
  }
}

async function resultOf(cashe: Cashe, call: Call): Promise<HistoryResult> {
  const { key, value = '', ttlMs } = call;
  switch (call.kind) {
    case 'set':
      return cashe.set(key, value, ttlMs === undefined ? {} : { ttlMs });
    case 'delete':
      return { found: await cashe.delete(key) };
    case 'has':
      return { found: await cashe.has(key) };
    case 'get': {
      const entry = await cashe.getEntry(key);
      return { value: entry?.value, version: entry?.version, revision: entry?.revision };
    }
  }
}

async function callMany(cashe: Cashe, recorder: Recorder, calls: readonly Call[]): Promise<void> {
  const ids = calls.map((call) => recorder.begin(call));
  try {
    const results = await resultsOf(cashe, calls);
    for (const [at, id] of ids.entries()) recorder.settle(id, 'ok', results[at] ?? {});
  } catch (error) {
    // When one key fails, the SDK returns no results for the others, only per-key errors.
    for (const [at, id] of ids.entries()) {
      const call = calls[at];
      if (call === undefined) continue;
      const own = error instanceof CasheError ? (error.errors ?? []) : [];
      if (own.length > 0 && own[at] === undefined) settleDone(recorder, id, call);
      else fail(recorder, id, call, own[at] ?? error);
    }
  }
}

async function resultsOf(cashe: Cashe, calls: readonly Call[]): Promise<HistoryResult[]> {
  const keys = calls.map(({ key }) => key);
  switch (calls[0]?.kind) {
    case 'set':
      return cashe.setMany(calls.map(({ key, value = '' }) => [key, value] as const));
    case 'delete':
      return (await cashe.deleteMany(keys)).map((found) => ({ found }));
    default:
      return (await cashe.getMany(keys)).map((value) => ({ value }));
  }
}

/**
 * Records an op that succeeded in a multi-key call that failed, so its result is not available. A
 * write is recorded as executed, and a read is dropped from the check.
 */
function settleDone(recorder: Recorder, id: number, { kind }: Call): void {
  recorder.settle(id, kind === 'get' ? 'notCommitted' : 'ok', {});
}

function fail(recorder: Recorder, id: number, call: Call, error: unknown): void {
  if (!(error instanceof CasheError)) throw error;
  recorder.settle(id, outcomeOf(call, error));
  recorder.failed(error.code);
  if (!expectedCodes.includes(error.code)) {
    recorder.anomaly(`${call.kind} ${call.key}: ${error.message}`);
  }
}

/**
 * Maps an SDK error to a history outcome. An error can have the outcome `committed`, meaning that
 * the write took effect anyway.
 */
function outcomeOf({ kind }: Call, { outcome }: CasheError): HistoryOutcome {
  const isRead = kind === 'get' || kind === 'has';
  return outcome === 'committed' ? (isRead ? 'notCommitted' : 'ok') : outcome;
}

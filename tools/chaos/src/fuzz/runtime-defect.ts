/**
 * Recognizes the only excusable node crash: nghttp2 before 1.68.1 aborts the process on a frame
 * with a bad length after the connection was terminated (CVE-2026-27135). Any other crash, or this
 * one on a patched Node.js, is a finding.
 */
import type { ProcessExit } from '@cashe/bench';

export interface RuntimeDefect {
  readonly node: string;
  /** The fuzz inputs that may have been in flight when the node crashed. */
  readonly suspects: string;
}

const assertion = /nghttp2_session_mem_recv2?: Assertion `iframe->state == NGHTTP2_IB_IGN_ALL'/;
const repairedIn: readonly [number, number, number] = [1, 68, 1];
/** A run tolerates this many nghttp2 crashes per `defectsMaxInputs` inputs. */
const defectsMax = 3;
const defectsMaxInputs = 10_000;

export function isDefectLine(line: string): boolean {
  return assertion.test(line);
}

/**
 * Whether this exit was caused by the nghttp2 bug. `earlier` is how often the bug has crashed this
 * node before. Those crashes are still in the node's log and must not be counted again.
 */
export function isRuntimeDefect(
  { signal }: ProcessExit,
  log: string,
  earlier: number,
  nghttp2: string | undefined,
): boolean {
  if (signal !== 'SIGABRT' || !isBroken(nghttp2)) return false;
  return log.split('\n').filter(isDefectLine).length > earlier;
}

/** Returns an error message if the nghttp2 bug caused too many crashes in this run. */
export function tooManyDefects(count: number, inputs: number): string | undefined {
  const max = defectsMax * Math.max(1, Math.ceil(inputs / defectsMaxInputs));
  return count <= max ? undefined : `${count} nodes ended by nghttp2; at most ${max} may`;
}

/** Whether this nghttp2 version has the bug. An unknown version counts as patched. */
function isBroken(version: string | undefined): boolean {
  const numbers = /^(\d+)\.(\d+)\.(\d+)/
    .exec(version ?? '')
    ?.slice(1)
    .map(Number);
  if (numbers === undefined) return false;
  const at = repairedIn.findIndex((part, index) => part !== numbers[index]);
  return at >= 0 && (numbers[at] as number) < (repairedIn[at] as number);
}

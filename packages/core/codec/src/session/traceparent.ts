/** W3C Trace Context, version 00: `00-<32 hex trace id>-<16 hex span id>-<2 hex flags>`. */
import { CodecError } from '../errors.js';

/** The length of every valid traceparent, which is ASCII. */
export const TRACEPARENT_BYTES = 55;

interface TraceContext {
  readonly traceId: string;
  readonly spanId: string;
  readonly sampled: boolean;
}

const pattern = /^00-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})$/;
const noTrace = '0'.repeat(32);
const noSpan = '0'.repeat(16);

/** Returns undefined unless the text is valid in version 00 (W3C Trace Context, section 3.2). */
export function parseTraceparent(text: string): TraceContext | undefined {
  if (text.length !== TRACEPARENT_BYTES) return undefined;
  const [, traceId = noTrace, spanId = noSpan, flags = '00'] = pattern.exec(text) ?? [];
  if (traceId === noTrace || spanId === noSpan) return undefined;
  return { traceId, spanId, sampled: (Number.parseInt(flags, 16) & 1) === 1 };
}

export function formatTraceparent({ traceId, spanId, sampled }: TraceContext): string {
  return `00-${traceId}-${spanId}-${sampled ? '01' : '00'}`;
}

/** Checks only the length of a received traceparent. The tracing code validates the contents. */
export function checkedTraceparent(text: string): string {
  if (text.length > TRACEPARENT_BYTES) throw new CodecError('traceparent is too long');
  return text;
}

import { afterEach, beforeEach } from '@jest/globals';
import { BASE_FORMAT } from '../../src/log/feature-formats.js';
import { type OpKind, opRule } from '../../src/ops/ops.js';

/** Makes the tests of the enclosing block treat an op as new. Returns the format that it needs. */
export function withNewerOp(kind: OpKind): number {
  const rule: { format?: number } = opRule(kind);
  const format = BASE_FORMAT + 1;
  beforeEach(() => {
    rule.format = format;
  });
  afterEach(() => {
    delete rule.format;
  });
  return format;
}

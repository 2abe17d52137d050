import { createHash } from 'node:crypto';
import type { Bytes } from '@cashe/codec';

export function sha256Of(bytes: Bytes): Bytes {
  return createHash('sha256').update(bytes, 'latin1').digest('binary');
}

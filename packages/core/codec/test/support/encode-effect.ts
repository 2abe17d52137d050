import { bytesField, uintField } from '@cashe/codec';

/** Encodes any effect as a binary string, even an invalid one. */
export function encodeEffect(kind, key, argument, value, first, second): string {
  const strings =
    bytesField(2, key) + (argument && bytesField(3, argument)) + (value && bytesField(4, value));
  return bytesField(1, uintField(1, kind) + strings + uintField(5, first) + uintField(6, second));
}

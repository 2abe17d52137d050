/** Detects command-line arguments that Node garbled because they were not UTF-8. */
import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';

/**
 * Node replaces invalid bytes with U+FFFD. Only Linux provides the original bytes, which
 * distinguish that case from a real U+FFFD.
 */
export function hasGarbledArgument(argv: readonly string[]): boolean {
  if (!argv.some((word) => word.includes('\ufffd'))) return false;
  try {
    return !isUtf8(readFileSync('/proc/self/cmdline'));
  } catch {
    return false;
  }
}

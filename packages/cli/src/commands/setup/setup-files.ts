/** Reads the files of a cluster's directory, most of which hold secrets. */
import { existsSync, readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { readTextFile } from '@cashe/server/calls';
import { reading } from '../../io/text-input.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';

export const PUBLIC_MODE = 0o644;
const FILE_BYTES_MAX: number = 4 * 1024 * 1024;

/** The path of a file in this package. It holds for both src/ and dist/. */
export function packaged(path: string): string {
  return fileURLToPath(new URL(`../../../${path}`, import.meta.url));
}

export function fail(message: string): never {
  throw new CommandError(exitCodes.usage, message);
}

export function readText(file: string): string {
  return reading(file, () => readTextFile(file, FILE_BYTES_MAX));
}

/** A missing directory counts as empty. */
export function namesIn(directory: string): string[] {
  const names = existsSync(directory) ? readdirSync(directory) : [];
  return names.filter((name) => !name.startsWith('.')).sort();
}

/** `cashe import`: connects `@cashe/migration` to the terminal and the cluster. */

import { decodeCaPem } from '@cashe/codec';
import { type ImportFlags, type ImportPorts, runImport } from '@cashe/migration';
import { type CallOptions, readPemFile } from '../../connection/call-options.js';
import type { Io } from '../../io/io.js';
import { announceStdin } from '../../io/text-input.js';
import { type OpenKv, withKv } from '../keys/kv-commands.js';

export function importRedis(
  open: OpenKv,
  io: Io,
  source: string,
  options: CallOptions & ImportFlags,
): Promise<number> {
  const ports: ImportPorts = {
    io,
    readPemFile: (file) => readPemFile(file, decodeCaPem),
    withCluster: (use) => withKv(open, options, use),
    describeNeeds: async (needs) => (await import('./memory-needs.js')).describeNeeds(needs),
  };
  if (source === '-') announceStdin(io);
  return runImport(ports, source, options);
}

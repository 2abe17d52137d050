// Sends 4,000 fuzzed inputs, from a random seed that is printed, to every port of a cluster. Each
// must get a typed error or a closed connection. No node may exit, log an error or leak memory or
// sockets, another client's reads and writes must stay linearizable, and all nodes must end in the
// same state. The TLS variant is packages/server/test/abuse/fuzz-tls.test.ts.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { canaryWrites, fuzz } from '@cashe/chaos';
import { expect, it } from '@jest/globals';

it('survives 4,000 malformed inputs on all ports', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'cashe-fuzz-'));
  const output = await fuzz(directory, ['--inputs=4000']);
  expect(output).toMatch(/^survived$/m);
  expect(canaryWrites(output)).toBeGreaterThan(20);
  // After a failure the directory is kept for inspection.
  rmSync(directory, { recursive: true });
});

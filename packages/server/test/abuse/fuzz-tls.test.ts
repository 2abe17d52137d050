// Like test/processes/fuzz.test.ts, but with mutual TLS on every port: invalid handshakes,
// plaintext, and malformed input after a valid handshake. Runs 1,000 inputs of `npm run chaos --
// fuzz --certs` with a fresh seed, which it reports.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { canaryWrites, fuzz } from '@cashe/chaos';
import { expect, it } from '@jest/globals';
import { TestCa, type TestPair } from '../support/certificates.js';

function writeCertificates(directory: string): void {
  const ca = new TestCa();
  const write = (name: string, { cert, key }: TestPair): void => {
    writeFileSync(join(directory, `${name}.crt`), cert);
    writeFileSync(join(directory, `${name}.key`), key, { mode: 0o600 });
  };
  writeFileSync(join(directory, 'ca.crt'), ca.cert);
  for (const id of ['n0', 'n1', 'n2']) write(id, ca.node(id));
  write('client', ca.admin('fuzz'));
}

it('a node with TLS survives 1,000 malformed inputs on every port', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'cashe-fuzz-tls-'));
  writeCertificates(directory);
  const output = await fuzz(directory, ['--inputs=1000', `--certs=${directory}`]);
  expect(output).toMatch(/^survived$/m);
  expect(canaryWrites(output)).toBeGreaterThan(20);
  // Not reached on failure, so the directory is kept for debugging.
  rmSync(directory, { recursive: true });
});

import { expect, it } from '@jest/globals';
import { tlsHint } from '../../src/connection/tls-hint.js';

it.each([
  ['certificate has expired', 'renew'],
  ['self-signed certificate in certificate chain', 'check --tls-ca'],
])('advises the right remedy for "%s"', (reason, remedy) => {
  const message = `the certificate of the server at cashe0:3000 does not verify: ${reason}`;
  expect(tlsHint(message)).toContain(remedy);
});

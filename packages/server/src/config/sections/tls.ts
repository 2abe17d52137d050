/** The `tls` section: the certificates used on all of a node's ports. */

import { printable } from '@cashe/codec';
import { ruleError } from '../../net/identity-rules.js';
import type { ClientAuth } from '../../net/tls-acceptor.js';
import type { Field, OptionSpec } from '../option.js';
import { listOf, oneOf, text } from '../values.js';

// The path of a PEM file. PEM text given in place of a path is rejected, because error messages and
// `config print` would then reveal a private key.
const pemFile = text('a file').refine((name) => !/-----BEGIN|^LS0tLS1CRUdJTi/.test(name), {
  error: 'must be the name of a PEM file, not its contents',
});

/** The value of `tls.crl` that gives up the revocation list. */
export const NO_LIST = 'none';
/** As the only item of `tls.identities`, it gives up the rules. */
export const BUILT_IN_RULES = 'default';

const identityRules = listOf(
  'rules',
  text('a rule such as client/shop=dns:shop.example.com'),
  1,
).superRefine((rules, context) => {
  if (rules.length === 1 && rules[0] === BUILT_IN_RULES) return;
  for (const [at, rule] of rules.entries()) {
    const error = ruleError(rule, rules);
    if (error === undefined) continue;
    const message = `the rule ${printable(JSON.stringify(rule))} ${error}`;
    context.addIssue({ code: 'custom', message, path: [at] });
  }
});

export class TlsSection {
  readonly 'tls.cert': OptionSpec<string> & Field<'certFile'> = {
    schema: pemFile,
    flag: { name: '--tls-cert', argument: 'FILE' },
    help:
      'PEM certificate of this node, with its chain; turns TLS on, on every port. ' +
      '<id> in the path stands for the node id',
    defaultText: 'none: no TLS',
    example: './certs/cashe0.crt',
    field: 'certFile',
    embedded: 'tls.cert',
  };
  readonly 'tls.key': OptionSpec<string> & Field<'keyFile'> = {
    schema: pemFile,
    flag: { name: '--tls-key', argument: 'FILE' },
    help: 'PEM private key of the certificate; <id> stands for the node id',
    example: './certs/cashe0.key',
    field: 'keyFile',
    embedded: 'tls.key',
  };
  readonly 'tls.ca': OptionSpec<string> & Field<'caFile'> = {
    schema: pemFile,
    flag: { name: '--tls-ca', argument: 'FILE' },
    help:
      'PEM certificates of the CA that signs nodes, clients and admins: ' +
      'a root, or an intermediate CA alone',
    example: './certs/ca.crt',
    field: 'caFile',
    embedded: 'tls.ca',
  };
  readonly 'tls.crl': OptionSpec<string> & Field<'crlFile'> = {
    schema: pemFile,
    flag: { name: '--tls-crl', argument: 'FILE' },
    help:
      'PEM revocation lists of the CA: certificates in them are rejected on every port; ' +
      'none gives up the list of the previous start',
    defaultText: 'none',
    example: './certs/ca.crl',
    field: 'crlFile',
    embedded: 'tls.crl',
  };
  readonly 'tls.identities': OptionSpec<readonly string[]> = {
    schema: identityRules,
    flag: { name: '--tls-identity', argument: 'RULE', repeatable: true },
    structured: true,
    help:
      'rules that map the names of certificates to principals, each PRINCIPAL=TYPE:NAME with the ' +
      'type dns, uri or cn; all other certificates are rejected',
    defaultText: 'the URI spiffe://cashe/PRINCIPAL',
    example: '["node/<name>=dns:<name>.cache.example.com", "admin/ops=cn:ops"]',
    embedded: 'tls.identities',
  };
  readonly 'tls.client_auth': OptionSpec<ClientAuth> = {
    schema: oneOf(['none', 'request', 'require']),
    flag: { name: '--client-auth', argument: 'MODE' },
    help:
      'client certificates on the client port: none, request (optional) or ' +
      'require; peers must always present one',
    defaultText: 'require, with TLS',
    example: 'require',
    embedded: 'tls.clientAuth',
  };
}

/** The `access` section: the cluster's access policy, and this node's audit log. */
import type { AccessBinding, AccessRole, AccessToken } from '@cashe/codec';
import { z } from 'zod';
import type { Defaulted, Field, OptionSpec } from '../option.js';
import { listOf, oneOf, record, text } from '../values.js';

/** `denials` logs denied requests and cluster changes. `all` also logs reads and writes. */
export type AuditLevel = 'none' | 'denials' | 'all';

// These schemas check only the shape. `validateAccessPolicy` checks names, counts and references.
const grant = record('a grant', {
  verb: oneOf(['read', 'write', 'admin']),
  prefix: z.string({ error: 'must be a key prefix; "" matches every key' }),
});
const role = record('a role', { name: text('a name'), grants: listOf('grants', grant) });
const binding = record('a binding', { principal: text('a principal'), role: text('a role name') });
const sha256Error = 'must be the SHA-256 of the token, as 64 lowercase hex digits';
const sha256 = z.string({ error: sha256Error }).regex(/^[0-9a-f]{64}$/, { error: sha256Error });
const token = record('a token', { name: text('a name'), sha256 });
// The token list has its own error message instead of using `listOf`. That helper quotes the
// rejected value, which could be a secret token.
const tokensError = { error: 'must be a list of at most 1024 tokens, each { name, sha256 }' };
const tokenList = z.array(token, tokensError).max(1024, tokensError);

export class AccessSection {
  readonly 'access.roles': Defaulted<readonly AccessRole[]> & Field<false> = {
    schema: listOf('roles', role),
    structured: true,
    replicated: true,
    help: 'named roles, each { name, grants: [{ verb, prefix }] }; verbs: read, write, admin',
    fallback: [],
    example:
      '[{ name: app, grants: [{ verb: read, prefix: "" }, { verb: write, prefix: "app:" }] }]',
    field: false,
    embedded: 'access.roles',
  };
  readonly 'access.bindings': Defaulted<readonly AccessBinding[]> & Field<false> = {
    schema: listOf('bindings', binding),
    structured: true,
    replicated: true,
    help: 'role bindings, each { principal, role }; e.g. client/app, token/ci, client/*, anonymous',
    fallback: [],
    example: '[{ principal: client/app, role: app }]',
    field: false,
    embedded: 'access.bindings',
  };
  readonly 'access.tokens': Defaulted<readonly AccessToken[]> & Field<false> = {
    schema: tokenList,
    structured: true,
    replicated: true,
    help: 'bearer tokens, each { name, sha256 }: the SHA-256 of the token in hex, never the token',
    fallback: [],
    example: '[{ name: ci, sha256: "<64 hex digits>" }]',
    redact: (tokens) => tokens.map(({ name }) => ({ name, sha256: '<hidden>' })),
    field: false,
    embedded: 'access.tokens',
  };
  readonly 'access.audit': Defaulted<AuditLevel> = {
    schema: oneOf(['none', 'denials', 'all']),
    help:
      "what this node's audit log records (not replicated): denials (denied requests and cluster " +
      'changes), all (also reads and writes) or none',
    fallback: 'denials',
    embedded: 'audit',
  };
  readonly 'access.audit_file': OptionSpec<string> & Field<false> = {
    schema: text('a file'),
    flag: { name: '--audit-file', argument: 'FILE' },
    help: 'write the audit log to this separate file; `<id>` stands for the node id',
    defaultText: 'the main log',
    example: './logs/raft0.audit',
    field: false,
  };
}

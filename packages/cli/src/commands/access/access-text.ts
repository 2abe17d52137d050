/** An access policy as a file: the section `access` of a node's configuration, with a revision. */
import { type AccessPolicy, checkJson, lineAt, TextInputError, yamlError } from '@cashe/codec';
import { parseYaml, printableYaml } from '@cashe/server/config';
import { type Document, isNode } from 'yaml';
import { z } from 'zod';

/** A policy and the revision of the cluster's that it is, or is to replace. */
export interface PolicyFile {
  readonly revision: number | undefined;
  readonly policy: AccessPolicy;
}

const head = `# Who may do what: see docs/security.md. "cashe access set" takes this file
# if the policy is then still at this revision. A token without a hash keeps the one it has.
`;

export function policyYaml(revision: number, policy: AccessPolicy): string {
  return head + printableYaml(policyValue(revision, policy));
}

export function policyJson(revision: number, policy: AccessPolicy): string {
  return `${JSON.stringify(policyValue(revision, policy), null, 2)}\n`;
}

/** Hashes do not leave the cluster, so they are not shown as empty either. */
function policyValue(revision: number, { roles, bindings, tokens }: AccessPolicy): object {
  return { revision, roles, bindings, tokens: tokens.map(({ name }) => ({ name })) };
}

const grant = z.strictObject({ verb: z.enum(['read', 'write', 'admin']), prefix: z.string() });
const role = z.strictObject({ name: z.string(), grants: z.array(grant) });
const binding = z.strictObject({ principal: z.string(), role: z.string() });
const token = z.strictObject({ name: z.string(), sha256: z.string().default('') });
const policyFile = z.strictObject({
  revision: z.int().min(1).optional(),
  roles: z.array(role).default([]),
  bindings: z.array(binding).default([]),
  tokens: z.array(token).default([]),
});

/** Reads YAML or JSON; throws TextInputError. */
export function readPolicy(text: string, file = ''): PolicyFile {
  try {
    return parsePolicy(text);
  } catch (error) {
    // YAML is accepted under any file name, but a broken JSON file is explained as JSON.
    if (/\.json$/i.test(file)) checkJson(text);
    throw error;
  }
}

function parsePolicy(text: string): PolicyFile {
  const { document, errors } = parseYaml(text);
  if (errors[0] !== undefined) throw errors[0];
  if (document.contents === null) throw new TextInputError('is empty: expected a policy');
  const result = policyFile.safeParse(plainValue(document));
  if (!result.success) {
    const { path = [], message = '' } = result.error.issues[0] ?? {};
    const place = path.length === 0 ? '' : `${path.join('.')}: `;
    const line = lineAt(text, offsetOf(document, path));
    throw new TextInputError(`is not a valid policy: ${place}${message}`, line);
  }
  const { revision, ...policy } = result.data;
  return { revision, policy };
}

function plainValue(document: Document): unknown {
  try {
    return document.toJS();
  } catch (error) {
    throw new TextInputError(`is not YAML: ${yamlError((error as Error).message)}`);
  }
}

/** Where the node at the path starts, or its nearest ancestor if it is missing. */
function offsetOf(document: Document, path: readonly PropertyKey[]): number {
  const node = document.getIn(path, true);
  if (isNode(node) && node.range) return node.range[0];
  return path.length === 0 ? 0 : offsetOf(document, path.slice(0, -1));
}

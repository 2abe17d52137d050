/** Reads and writes policy files: the `access` section of a node configuration, plus a revision. */
import {
  type AccessPolicy,
  lineAt,
  POLICY_LISTS,
  type PolicyList,
  parseJson,
  TextInputError,
  yamlError,
} from '@cashe/codec';
import { parseYaml, printableYaml } from '@cashe/server/config';
import { type Document, isNode } from 'yaml';
import { z } from 'zod';

/** `revision` is the revision of the cluster's policy that this file is meant to replace. */
export interface PolicyFile {
  readonly revision: number | undefined;
  readonly policy: AccessPolicy;
  /** The lists that the file lacks. They are empty in `policy`. */
  readonly omitted: readonly PolicyList[];
}

const head = `# Access policy; see docs/operating/security.md. "cashe access set" accepts this file
# only while the policy is still at this revision. A token without a hash keeps its current hash.
`;

export function policyYaml(revision: number, policy: AccessPolicy): string {
  return head + printableYaml(policyValue(revision, policy));
}

export function policyJson(revision: number, policy: AccessPolicy): string {
  return `${JSON.stringify(policyValue(revision, policy), null, 2)}\n`;
}

/** The token hashes are not requested, so the field is omitted instead of shown empty. */
function policyValue(revision: number, { roles, bindings, tokens }: AccessPolicy): object {
  return { revision, roles, bindings, tokens: tokens.map(({ name }) => ({ name })) };
}

const grant = z.strictObject({
  verb: z
    .string()
    .toLowerCase()
    .pipe(z.enum(['read', 'write', 'admin'])),
  prefix: z.string(),
});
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
    // Any file is parsed as YAML. If that fails for a .json file, report the JSON syntax error.
    if (/\.json$/i.test(file)) parseJson(text);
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
  return { revision, policy, omitted: POLICY_LISTS.filter((list) => !document.has(list)) };
}

function plainValue(document: Document): unknown {
  try {
    return document.toJS();
  } catch (error) {
    throw new TextInputError(`is not YAML: ${yamlError((error as Error).message)}`);
  }
}

/** The offset of the YAML node at the path, or of its nearest ancestor if the node is missing. */
function offsetOf(document: Document, path: readonly PropertyKey[]): number {
  const node = document.getIn(path, true);
  if (isNode(node) && node.range) return node.range[0];
  return path.length === 0 ? 0 : offsetOf(document, path.slice(0, -1));
}

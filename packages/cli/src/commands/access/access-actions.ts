/**
 * `cashe access`: reads, edits and writes the access policy, with optimistic concurrency control.
 */
import { type AccessPolicy, decodeText, isOpenPolicy, validateAccessPolicy } from '@cashe/codec';
import { readTextFile } from '@cashe/server/calls';
import { newToken, tokenSha256 } from '@cashe/server/operator';
import type { CallOptions } from '../../connection/call-options.js';
import type { ClusterApi, OpenCluster } from '../../connection/cluster-client.js';
import { withCluster } from '../../connection/with-cluster.js';
import type { Io } from '../../io/io.js';
import { reading, readStdin } from '../../io/text-input.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';
import type { AccessActions, EditOptions } from './access-command.js';
import {
  type PolicyEdit,
  withBinding,
  withoutBinding,
  withoutOldSecret,
  withoutRole,
  withoutToken,
  withRole,
  withSecondSecret,
  withToken,
} from './access-edits.js';
import { type PolicyFile, policyJson, policyYaml, readPolicy } from './access-text.js';

export function accessActions(open: OpenCluster, io: Io): AccessActions {
  const edit = async (options: CallOptions & Partial<EditOptions>, change: PolicyEdit) => {
    const revision = await withCluster(open, options, (api) =>
      applyEdit(api, change, options.restrict !== false),
    );
    return `policy at revision ${revision}\n`;
  };
  const editAndPrint = async (options: CallOptions & Partial<EditOptions>, change: PolicyEdit) => {
    await io.write(await edit(options, change));
    return exitCodes.ok;
  };
  const issue = async (options: CallOptions, changeFor: (sha256: string) => PolicyEdit) => {
    const token = newToken();
    const done = await edit(options, changeFor(tokenSha256(token)));
    // Only the token goes to standard output, so that it can be redirected to a file.
    io.printError(done.trimEnd());
    await io.write(`${token}\n`);
    return exitCodes.ok;
  };
  return {
    getAccess: async (options) => {
      const { revision, policy } = await withCluster(open, options, (api) => api.getAccess());
      await io.write((options.json ? policyJson : policyYaml)(revision, policy));
      return exitCodes.ok;
    },
    setAccess: async (file, options) => {
      const given = await loadPolicy(file, io);
      const revision = await withCluster(open, options, (api) => replace(api, given));
      await io.write(`policy at revision ${revision}\n`);
      return exitCodes.ok;
    },
    addToken: (name, roles, options) => issue(options, (hash) => withToken(name, hash, roles)),
    rotateToken: (name, options) => issue(options, (hash) => withSecondSecret(name, hash)),
    retireToken: (name, options) => editAndPrint(options, withoutOldSecret(name)),
    removeToken: (name, options) => editAndPrint(options, withoutToken(name)),
    setRole: (name, grants, options) => editAndPrint(options, withRole(name, grants)),
    removeRole: (name, options) => editAndPrint(options, withoutRole(name)),
    bind: (principal, role, options) => editAndPrint(options, withBinding(principal, role)),
    unbind: (principal, role, options) => editAndPrint(options, withoutBinding(principal, role)),
  };
}

/** Large enough for the largest valid policy, in YAML or JSON. */
const fileBytesMax = 4 * 1024 * 1024;

async function loadPolicy(file: string, io: Io): Promise<PolicyFile> {
  if (file !== '-') {
    return reading(file, () => readPolicy(readTextFile(file, fileBytesMax), file));
  }
  const bytes = await readStdin(io, fileBytesMax, exitCodes.usage);
  return reading('standard input', () => readPolicy(decodeText(bytes)));
}

/** A file without a revision overwrites the current policy, whatever its revision. */
async function replace(api: ClusterApi, file: PolicyFile): Promise<number> {
  const current = await api.getAccess();
  const lost = file.omitted.filter((list) => current.policy[list].length > 0);
  if (lost.length > 0) {
    const message =
      `the policy lacks ${lost.join(', ')}, so it would remove all of them. Add them, or ` +
      `remove them on purpose with ${lost.map((list) => `${list}: []`).join(', ')}`;
    throw new CommandError(exitCodes.usage, message);
  }
  return api.setAccess(file.policy, file.revision ?? current.revision);
}

/** Maximum number of attempts for an edit that conflicts with concurrent policy changes. */
const attemptsMax = 5;

async function applyEdit(
  api: ClusterApi,
  change: PolicyEdit,
  mayRestrict: boolean,
): Promise<number> {
  for (let attempt = 1; ; attempt++) {
    const { revision, policy } = await api.getAccess();
    const next = change(policy);
    if (isOpenPolicy(policy) && !mayRestrict) throw wouldRestrict();
    rejectInvalid(next);
    try {
      return await api.setAccess(next, revision);
    } catch (error) {
      const isRace = error instanceof CommandError && error.code === 'ABORTED';
      if (!isRace || attempt >= attemptsMax) throw error;
    }
  }
}

function wouldRestrict(): CommandError {
  const message =
    'the policy is open: every client can read and write. After this change, only principals ' +
    'bound to a role have access; pass --restrict to confirm, or write the whole policy to ' +
    'a file and use cashe access set';
  return new CommandError(exitCodes.refused, message);
}

/**
 * The server also validates the policy. Checking here first gives an error message without the
 * node's address as a prefix.
 */
function rejectInvalid(policy: AccessPolicy): void {
  const tokens = policy.tokens.map((token, at) =>
    token.sha256 === '' ? { ...token, sha256: tokenSha256(String(at)) } : token,
  );
  const error = validateAccessPolicy({ ...policy, tokens });
  if (error !== undefined) throw new CommandError(exitCodes.refused, error);
}

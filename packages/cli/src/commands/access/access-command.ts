/** Flags and help of `cashe access` and its subcommands. */

import type { AccessGrant } from '@cashe/codec';
import { type Command, InvalidArgumentError } from 'commander';
import {
  type CallOptions,
  callOptions,
  callTimeoutMs,
  withCallOptions,
} from '../../connection/call-options.js';

/**
 * `restrict` is the user's confirmation for editing a policy that still allows everything. Once
 * such a policy is edited, principals without a role lose all access.
 */
export interface EditOptions extends CallOptions {
  readonly restrict: boolean;
}

export interface AccessActions {
  getAccess(options: CallOptions & { readonly json: boolean }): Promise<number>;
  /** The file `-` is standard input. */
  setAccess(file: string, options: CallOptions): Promise<number>;
  addToken(name: string, roles: readonly string[], options: EditOptions): Promise<number>;
  rotateToken(name: string, options: CallOptions): Promise<number>;
  retireToken(name: string, options: CallOptions): Promise<number>;
  removeToken(name: string, options: CallOptions): Promise<number>;
  setRole(name: string, grants: readonly AccessGrant[], options: EditOptions): Promise<number>;
  removeRole(name: string, options: CallOptions): Promise<number>;
  bind(principal: string, role: string, options: EditOptions): Promise<number>;
  unbind(principal: string, role: string, options: CallOptions): Promise<number>;
}

type Finish = (run: Promise<number>) => Promise<void>;

export function addAccessCommands(program: Command, actions: AccessActions, finish: Finish): void {
  const access = program
    .command('access')
    .description('show and change the access policy (see `cashe access --help`)');
  called(access, 'get', 'print the policy in the format that `cashe access set` reads')
    .option('--json', 'print JSON', false)
    .action((options: CallOptions & { json: boolean }) =>
      finish(actions.getAccess(callOptions(options))),
    );
  called(access, 'set', 'replace the policy with a YAML or JSON file (- for standard input)')
    .argument('<file>')
    .action((file: string, options: CallOptions) =>
      finish(actions.setAccess(file, callOptions(options))),
    );
  addTokenCommands(access, actions, finish);
  addRoleCommands(access, actions, finish);
}

function addTokenCommands(access: Command, actions: AccessActions, finish: Finish): void {
  const token = access.command('token').description('add, rotate and remove bearer tokens');
  editing(token, 'add', 'create a token and print it once; only its hash is stored')
    .argument('<name>', 'the principal is token/NAME; replaces an existing token of that name')
    .option('--role <NAME>', 'bind the token to this role; may be repeated', appended, [])
    .action((name: string, options: EditOptions & { role: readonly string[] }) =>
      finish(actions.addToken(name, options.role, callOptions(options))),
    );
  called(token, 'rotate', 'give a token a second secret and print it once; both are valid')
    .argument('<name>')
    .action((name: string, options: CallOptions) =>
      finish(actions.rotateToken(name, callOptions(options))),
    );
  called(token, 'retire', "revoke the older of a token's two secrets, with immediate effect")
    .argument('<name>')
    .action((name: string, options: CallOptions) =>
      finish(actions.retireToken(name, callOptions(options))),
    );
  called(token, 'remove', 'revoke a token, with immediate effect')
    .argument('<name>')
    .action((name: string, options: CallOptions) =>
      finish(actions.removeToken(name, callOptions(options))),
    );
}

interface GrantFlags {
  readonly read: readonly string[];
  readonly write: readonly string[];
  readonly readAll: boolean;
  readonly writeAll: boolean;
  readonly admin: boolean;
}

function addRoleCommands(access: Command, actions: AccessActions, finish: Finish): void {
  const role = access.command('role').description('set and remove roles');
  editing(role, 'set', 'create a role, or replace its grants')
    .argument('<name>')
    .option('--read <PREFIX>', 'allow reading keys with this prefix; may be repeated', appended, [])
    .option(
      '--write <PREFIX>',
      'allow writing keys with this prefix; may be repeated',
      appended,
      [],
    )
    .option('--read-all', 'allow reading all keys', false)
    .option('--write-all', 'allow writing all keys', false)
    .option('--admin', 'allow managing members, settings and access, and clear and backup', false)
    .action((name: string, options: EditOptions & GrantFlags) =>
      finish(actions.setRole(name, grantsOf(options), callOptions(options))),
    );
  called(role, 'remove', 'remove a role and its bindings')
    .argument('<name>')
    .action((name: string, options: CallOptions) =>
      finish(actions.removeRole(name, callOptions(options))),
    );
  editing(access, 'bind', 'grant a role to a principal')
    .argument('<principal>', 'such as client/app, token/ci, anonymous, or client/* for all clients')
    .argument('<role>')
    .action((principal: string, name: string, options: EditOptions) =>
      finish(actions.bind(principal, name, callOptions(options))),
    );
  called(access, 'unbind', 'revoke a role from a principal')
    .argument('<principal>')
    .argument('<role>')
    .action((principal: string, name: string, options: CallOptions) =>
      finish(actions.unbind(principal, name, callOptions(options))),
    );
}

function called(parent: Command, name: string, description: string): Command {
  return withCallOptions(parent.command(name), callTimeoutMs).description(description);
}

function editing(parent: Command, name: string, description: string): Command {
  return called(parent, name, description).option(
    '--restrict',
    'confirm restricting an open policy: principals without a role lose all access',
    false,
  );
}

function grantsOf({ read, write, readAll, writeAll, admin }: GrantFlags): readonly AccessGrant[] {
  const of = (verb: AccessGrant['verb'], isAll: boolean, some: readonly string[]): AccessGrant[] =>
    [...(isAll ? [''] : []), ...some].map((prefix) => ({ verb, prefix }));
  return [...of('read', readAll, read), ...of('write', writeAll, write), ...of('admin', admin, [])];
}

const wordsMax = 64;

function appended(word: string, before: readonly string[]): readonly string[] {
  if (before.length >= wordsMax)
    throw new InvalidArgumentError(`may be given at most ${wordsMax} times`);
  return [...before, word];
}

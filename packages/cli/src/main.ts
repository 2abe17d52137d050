/**
 * The entry point of `cashe`. Wires the commands to their dependencies, which are loaded lazily.
 */

import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { packageVersion } from '@cashe/server/calls';
import type { Source } from '@cashe/server/config';
import { optimizeEarly } from '@cashe/server/runtime';
import type { Command } from 'commander';
import { incrementActions } from './commands/keys/increment-command.js';
import { keyActions, type OpenKv } from './commands/keys/kv-commands.js';
import { manyActions } from './commands/keys/many-commands.js';
import { rangeActions } from './commands/keys/range-commands.js';
import { transactionActions } from './commands/keys/transaction-command.js';
import { ttlActions } from './commands/keys/ttl-commands.js';
import { watchActions } from './commands/keys/watch-command.js';
import type { RecoverActions } from './commands/offline/recover-command.js';
import type { StartNode } from './commands/serve/serve.js';
import type { CallOptions } from './connection/call-options.js';
import type { OpenCluster } from './connection/cluster-client.js';
import { escapingIo, type Io, processIo, writesToJournal } from './io/io.js';
import type { Actions } from './program/actions.js';
import { exitCodes } from './program/exit-codes.js';
import { describeCommands, runProgram } from './program/program.js';

/** How long a finished command's process may take to end by itself. */
const EXIT_WAIT_MS = 50;

/** Runs the command and ends the process. */
export async function main(argv: readonly string[]): Promise<void> {
  // `Io.write` reports its own failures. Progress and error messages may be lost, but an unhandled
  // 'error' event would end the command halfway, and replace its exit code.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});
  const io = escapingIo(processIo());
  if (hasGarbledArgument(argv)) {
    io.printError('cashe: an argument is not UTF-8 (probably Latin-1 or Windows-1252); convert it');
    endProcess(exitCodes.usage);
    return;
  }
  const here = actions(io);
  const serve: Actions['serve'] = async (...args) => {
    (await import('./commands/serve/v8-relaunch.js')).relaunchWithV8Options();
    return here.serve(...args);
  };
  endProcess(await runProgram(argv, { ...here, serve }, io, packageVersion()));
}

/**
 * `process.exit` can deadlock with a compiler thread that waits for a garbage collection
 * (nodejs/node#54918). So it is only the fallback, for connections that keep the process alive.
 */
function endProcess(code: number): void {
  process.exitCode = code;
  setTimeout(() => process.exit(code), EXIT_WAIT_MS).unref();
}

/** Runs a command in this process and resolves to its exit code. Only `serve` exits the process. */
export function runHere(argv: readonly string[], io: Io): Promise<number> {
  const escaping = escapingIo(io);
  return runProgram(argv, actions(escaping), escaping, packageVersion());
}

/**
 * The command definitions, from which scripts/cli-reference.mjs generates docs/reference/cli.md.
 */
export function commandTree(): Promise<Command> {
  return describeCommands(actions(processIo()));
}

const openKeys: OpenKv = async (options) =>
  (await import('./connection/kv-client.js')).openKv(options);

function actions(io: Io): Actions {
  const access = async () =>
    (await import('./commands/access/access-actions.js')).accessActions(await admin(), io);
  const settings = async () =>
    (await import('./commands/config/config-set-actions.js')).configSetActions(await admin(), io);
  const backups = async () =>
    (await import('./commands/backup/backup-actions.js')).backupActions(
      await admin(),
      openKeys,
      io,
    );
  const cluster = async () =>
    (await import('./commands/cluster/cluster-commands.js')).clusterActions(await admin(), io);
  const config = async () =>
    (await import('./commands/config/config-command.js')).configActions(process.env, io);
  return {
    ...keyActions(openKeys, io),
    ...manyActions(openKeys, io),
    ...ttlActions(openKeys, io),
    ...rangeActions(openKeys, io),
    ...watchActions(openKeys, io),
    ...incrementActions(openKeys, io),
    ...transactionActions(openKeys, io),
    serve: (flags, configFile) => serveHere(flags, configFile, io),
    dev: async (options) => {
      await silence();
      return (await import('./dev-cluster/local-cluster.js')).runLocalCluster(options);
    },
    status: async (options) => (await cluster()).status(options),
    groups: async (options) => (await cluster()).groups(options),
    members: async (options) => (await cluster()).members(options).catch(explain(options)),
    leave: async (id, options) => (await cluster()).leave(id, options).catch(explain(options)),
    readmit: async (id, options) => (await cluster()).readmit(id, options).catch(explain(options)),
    cordon: async (id, options) => (await cluster()).cordon(id, options).catch(explain(options)),
    uncordon: async (id, options) =>
      (await cluster()).uncordon(id, options).catch(explain(options)),
    move: async (group, from, to, options) =>
      (await cluster()).move(group, from, to, options).catch(explain(options)),
    split: async (group, into, options) =>
      (await cluster()).split(group, into, options).catch(explain(options)),
    merge: async (request, options) =>
      (await cluster()).merge(request, options).catch(explain(options)),
    cancel: async (options) => (await cluster()).cancel(options).catch(explain(options)),
    transfer: async (id, options) =>
      (await cluster()).transfer(id, options).catch(explain(options)),
    top: async (options) => (await import('./commands/top/top.js')).top(await admin(), io, options),
    backup: async (file, options) =>
      (await backups()).backup(file, options).catch(explain(options)),
    exportRdb: async (file, options) =>
      (await backups()).exportRdb(file, options).catch(explain(options)),
    restore: async (file, options) =>
      (await backups()).restore(file, options).catch(explain(options)),
    exec: async (words, options) =>
      (await import('./commands/exec/exec.js')).exec(openKeys, io, words, options),
    subscribe: async (names, options) =>
      (await import('./commands/subscribe/subscribe.js')).subscribe(openKeys, io, names, options),
    importRedis: async (url, options) =>
      (await import('./commands/import/import.js')).importRedis(openKeys, io, url, options),
    setup: async (run) => (await import('./commands/setup/setup-actions.js')).runSetup(io, run),
    verify: async (directory) => (await verifyHere(io)).verify(directory),
    recover: async (flags, options) => (await recoveryHere(io)).recover(flags, options),
    printConfig: async (flags, options) => (await config()).printConfig(flags, options),
    checkConfig: async (file, flags) => (await config()).checkConfig(file, flags),
    configExample: async () => (await config()).configExample(),
    configReference: async () => (await config()).configReference(),
    getConfig: async (key, options) => (await settings()).getConfig(key, options),
    setConfig: async (key, value, options) =>
      (await settings()).setConfig(key, value, options).catch(explain(options)),
    getAccess: async (options) => (await access()).getAccess(options),
    setAccess: async (file, options) =>
      (await access()).setAccess(file, options).catch(explain(options)),
    addToken: async (name, roles, options) =>
      (await access()).addToken(name, roles, options).catch(explain(options)),
    rotateToken: async (name, options) =>
      (await access()).rotateToken(name, options).catch(explain(options)),
    retireToken: async (name, options) =>
      (await access()).retireToken(name, options).catch(explain(options)),
    removeToken: async (name, options) =>
      (await access()).removeToken(name, options).catch(explain(options)),
    setRole: async (name, grants, options) =>
      (await access()).setRole(name, grants, options).catch(explain(options)),
    removeRole: async (name, options) =>
      (await access()).removeRole(name, options).catch(explain(options)),
    bind: async (principal, role, options) =>
      (await access()).bind(principal, role, options).catch(explain(options)),
    unbind: async (principal, role, options) =>
      (await access()).unbind(principal, role, options).catch(explain(options)),
  };
}

/** Returns the error handler of an admin command. */
function explain(options: CallOptions): (error: unknown) => Promise<never> {
  return async (error) => {
    const { withFaults } = await import('./commands/cluster/node-steps.js');
    throw await withFaults(await admin(), options, error);
  };
}

async function admin(): Promise<OpenCluster> {
  await silence();
  return (await import('./connection/cluster-client.js')).openCluster;
}

async function verifyHere(io: Io): Promise<Pick<Actions, 'verify'>> {
  await silence();
  const [{ verifyActions }, { verifyDirectory }] = await Promise.all([
    import('./commands/offline/verify-command.js'),
    import('@cashe/server/process'),
  ]);
  return verifyActions(verifyDirectory, io);
}

async function recoveryHere(io: Io): Promise<RecoverActions> {
  await silence();
  const [{ recoverActions }, { openRecovery }, { loadConfig }] = await Promise.all([
    import('./commands/offline/recover-command.js'),
    import('@cashe/server/process'),
    import('@cashe/server/config'),
  ]);
  const terminal = io.stderrIsTerminal;
  return recoverActions((flags, { config: configFile, group, from = [], lostGroups }) => {
    const { options } = loadConfig({ flags, configFile, variables: process.env, terminal });
    const isLossAccepted = lostGroups === 'empty';
    return openRecovery(options, { groups: group, from, isLossAccepted });
  }, io);
}

/**
 * Silences grpc-js logging. Call it before any code that may use grpc-js. The import is dynamic so
 * that key commands, which do not need grpc-js, start quickly.
 */
async function silence(): Promise<void> {
  const { quietGrpc } = await import('./connection/quiet-grpc.js');
  quietGrpc(process.env);
}

async function serveHere(flags: Source, configFile: string | undefined, io: Io): Promise<number> {
  const { loadConfig } = await import('@cashe/server/config');
  const variables = process.env;
  const loaded = loadConfig({ flags, configFile, variables, terminal: io.stderrIsTerminal });
  await silence();
  const [{ createProcessLogger, startNode }, { serve }, { notifyStarted, processHost }] =
    await Promise.all([
      import('@cashe/server/process'),
      import('./commands/serve/serve.js'),
      import('./commands/serve/process-host.js'),
    ]);
  const { options } = loaded;
  const logger = createProcessLogger({
    ...options.log,
    nodeId: options.id,
    isJournal: writesToJournal(),
  });
  const host = processHost();
  const start: StartNode = async (...args) => {
    const node = await startNode(...args);
    void node.started?.then(() => notifyStarted(logger));
    // Deferred until now, because optimizing code that runs only at startup would waste CPU time.
    void node.ready.then(() => optimizeEarly(process.versions.node, node.isSharded));
    return node;
  };
  const code = await serve(loaded, start, logger, host);
  await logger.close();
  // Exit explicitly, because a connection that a peer keeps open would keep the process alive.
  host.exit(code);
  return code;
}

/**
 * Detects command-line arguments that Node garbled because they were not UTF-8.
 *
 * Node replaces invalid bytes with U+FFFD. Only Linux provides the original bytes, which
 * distinguish that case from a real U+FFFD.
 */
function hasGarbledArgument(argv: readonly string[]): boolean {
  if (!argv.some((word) => word.includes('\ufffd'))) return false;
  try {
    return !isUtf8(readFileSync('/proc/self/cmdline'));
  } catch {
    return false;
  }
}

/** Flags and help of `cashe init` and `cashe cert`, which work on local files only. */
import { Argument, type Command, Option } from 'commander';
import { integerWord } from '../../connection/call-options.js';

interface DirectoryFlag {
  readonly dir: string;
}

interface IssueFlags extends DirectoryFlag {
  readonly days: number;
}

export interface InitFlags extends IssueFlags {
  readonly memoryBytes?: string;
  readonly dataDir?: string;
  readonly restPort?: number;
  readonly join?: string;
  readonly backupHost?: string;
  readonly program: boolean;
}

const rotationSteps = ['start', 'switch', 'finish'] as const;
export type RotationStep = (typeof rotationSteps)[number];

/** Each method resolves to the command's output. */
export interface Setup {
  init(hosts: readonly string[], flags: InitFlags): Promise<string>;
  createCa(flags: DirectoryFlag): Promise<string>;
  issue(principal: string, hosts: readonly string[], flags: IssueFlags): Promise<string>;
  list(flags: DirectoryFlag & { readonly json?: boolean }): Promise<string>;
  renew(
    principals: readonly string[],
    flags: IssueFlags & { readonly addHost?: string[]; readonly all?: boolean },
  ): Promise<string>;
  rotateCa(step: RotationStep, flags: IssueFlags): Promise<string>;
}

export interface SetupActions {
  /** Loads the commands, and with them the certificate library, and runs one. */
  setup(run: (setup: Setup) => Promise<string>): Promise<number>;
}

export function addSetupCommands(
  program: Command,
  actions: SetupActions,
  finish: (run: Promise<number>) => Promise<void>,
): void {
  const run = (call: (setup: Setup) => Promise<string>) => finish(actions.setup(call));
  issuing(program.command('init'))
    .description('write the files of a secured cluster, one directory per host, or add hosts')
    .argument('[host...]', 'a host name or IP address, which is also the node id, or ID=HOST')
    .option('--memory-bytes <BYTES>', "the memory of these hosts' nodes (default: all of a host's)")
    .option('--data-dir <DIR>', 'the data directory on these hosts (default: /var/lib/cashe)')
    .option('--rest-port <PORT>', 'serve REST and the web console on these hosts', (word) =>
      integerWord(word, 1024, 65_535),
    )
    .option('--join <ID>', 'let these hosts join through this member, as a replacement must')
    .option('--backup-host <ID>', 'the host that takes the daily backups (default: the first)')
    .option(
      '--no-program',
      'leave out Cashe itself, so that the hosts keep their installed release',
    )
    .action((hosts: string[], flags: InitFlags) => run((setup) => setup.init(hosts, flags)));
  const cert = program.command('cert').description('issue, list and renew TLS certificates');
  inDirectory(cert.command('create-ca'))
    .description('create a certificate authority (CA), unless the directory has one')
    .action((flags: DirectoryFlag) => run((setup) => setup.createCa(flags)));
  issuing(cert.command('issue'))
    .description('issue a certificate and its key')
    .argument('<principal>', 'node/ID, client/NAME or admin/NAME')
    .argument('[host...]', "a node's host names and IP addresses (default: its id)")
    .action((principal: string, hosts: string[], flags: IssueFlags) =>
      run((setup) => setup.issue(principal, hosts, flags)),
    );
  inDirectory(cert.command('list'))
    .description('list the certificates of the directory, and when they expire')
    .option('--json', 'print JSON')
    .action((flags: DirectoryFlag) => run((setup) => setup.list(flags)));
  issuing(cert.command('renew'))
    .description('replace certificates and their keys, keeping their names')
    .argument('[principal...]', 'required without --all')
    .option('--all', "renew all certificates of the directory's own CA", false)
    .option(
      '--add-host <HOST>',
      "give the nodes another name or address, such as a load balancer's; may be repeated",
      (host: string, before: string[] = []) => [...before, host],
    )
    .action((principals: string[], flags: IssueFlags) =>
      run((setup) => setup.renew(principals, flags)),
    );
  issuing(cert.command('rotate-ca'))
    .description('replace the CA in three steps: start, switch and finish')
    .addArgument(new Argument('<step>', 'install the files after each').choices(rotationSteps))
    .action((step: RotationStep, flags: IssueFlags) => run((setup) => setup.rotateCa(step, flags)));
}

function inDirectory(command: Command): Command {
  return command.option('--dir <DIR>', "the directory of the cluster's files", 'cluster');
}

function issuing(command: Command): Command {
  return inDirectory(command).addOption(
    new Option('--days <N>', 'how long new certificates last, at most as long as their CA')
      .argParser((word) => integerWord(word, 1, 36_500))
      .default(365),
  );
}

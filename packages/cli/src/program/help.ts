/** The top-level help: one screen for `--help`, and everything for `--help-all`. */
import { type Command, CommanderError } from 'commander';

export function addHelp(program: Command): void {
  program
    .description(
      'Cashe: a distributed, strongly consistent cache. Without a command it runs a node:\n' +
        '`cashe` alone is a one-node cluster with id raft0 on :3000 (clients) and :4000 (peers).',
    )
    .usage('[serve] [flags] | <command> [flags]')
    .option('--help-all', 'display every command and every flag of a node');
  const commandList = program.helpInformation.bind(program);
  program.helpInformation = () =>
    `Usage: cashe ${program.usage()}\n\n${program.description()}\n${overview}`;
  program.on('option:help-all', () => {
    const serve = program.commands.find((one) => one.name() === 'serve');
    const flags = serve?.helpInformation().replace(/^[\s\S]*?\n\n(?=\S.*:\n)/, '') ?? '';
    program.configureOutput().writeOut?.(`${commandList()}\nFlags of serve\n\n${flags}${examples}`);
    throw new CommanderError(0, 'commander.helpDisplayed', '');
  });
}

const overview = `
Commands:
  Run         serve, dev
  One key     get, set, delete, has, increment, ttl, touch, get-and-touch
  Many keys   get-many, set-many, delete-many, transaction, scan, count, clear, invalidate-tag
  Events      watch, subscribe
  Redis       exec, import, export
  Inspect     status, top, members, groups
  Nodes       leave, readmit, cordon, uncordon, transfer
  Shards      split, merge, move, cancel
  Set up      init, cert, access, config, completion
  Repair      backup, restore, verify, recover

Usual flags of a node:
  --id ID                  its name in the cluster
  --listenaddr HOST:PORT   address for gRPC clients; see also --redisaddr and --restaddr
  --raftaddr HOST:PORT     address for other nodes
  --leaderaddr HOST:PORT   join the cluster of the member with this client address
  --data-dir DIR           where it stores its data
  --config FILE            YAML or JSON file with its options

Usual flags of a client command:
  --endpoint HOST:PORT     one member, or several separated by commas (default: localhost:3000)
  --token-file FILE        file with a bearer token
  --tls-ca FILE            connect with TLS; for mutual TLS, add --tls-cert and --tls-key

Start here:
  cashe dev                run three nodes on this machine
  cashe COMMAND --help     explain one command
  cashe --help-all         list all commands, node flags and exit codes, with examples
  cashe --version          print the version
`;

const examples = `
Every flag except --config has a key in the config file (see configs/every-option.yaml) and an
environment variable: the key listen.client is CASHE_LISTEN_CLIENT. Flags override the
environment, which overrides the file. The --no- form of a switch turns it off.

Examples:
  Three nodes on one machine, by hand:
    cashe --id=raft0 --listenaddr=:3000 --raftaddr=:4000
    cashe --id=raft1 --listenaddr=:3001 --raftaddr=:4001 --leaderaddr=:3000
    cashe --id=raft2 --listenaddr=:3002 --raftaddr=:4002 --leaderaddr=:3000
  Three initial members from one file, started in any order, and a fourth that joins them:
    cashe --config=configs/local-3-nodes.yaml --id=raft0        (and raft1, raft2)
    cashe --config=configs/local-3-nodes.yaml --id=raft3 --listenaddr=:3003 --raftaddr=:4003
  Certificates, configuration and systemd units for three hosts:
    cashe init cashe0 cashe1 cashe2
  Use it:
    cashe set greeting hello --ttl 60000
    cashe get greeting
    cashe set picture < picture.png
    cashe set --endpoint=10.0.0.1:3000 -- -key -value
    cashe status
    cashe leave raft2
    cashe leave raft1 --replace          (then start the new raft1 with --leaderaddr)
  Manage access:
    cashe access get --token-file=admin.token > policy.yaml
    cashe access role set app --read-all --write=app: --token-file=admin.token
    cashe access token add ci --role=app --token-file=admin.token > ci.token
  Print the effective configuration, and validate a file:
    cashe config print --config=cluster.yaml --id=raft1
    cashe config check cluster.yaml
  Change settings at runtime:
    cashe config get
    cashe config set cache.capacity 2000000
    cashe config set logging.level debug --endpoint=10.0.0.2:3000
  Check the data of a node that is stopped:
    cashe verify data/raft2
  Recover from one surviving node after a permanent loss of quorum:
    cashe recover --data-dir=data/raft2

Exit codes:
  serve            0 stopped or removed · 1 failed · 2 wrong flags or configuration
                   130 a second signal, more than 500 ms after the first
  other commands   0 done · 1 a miss, or a member does not respond · 2 wrong flags
                   verify: 0 intact · 1 damaged · 2 not a directory that can be checked
                   recover: 0 done · 1 not confirmed · 2 directory in use or unreadable · 5 rejected
                   3 unavailable or timed out, nothing changed · 4 outcome of a write unknown
                   5 rejected (invalid, too large, full, not allowed) · 6 internal error
`;

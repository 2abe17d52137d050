/** Sends commands to a host cluster, and decodes their replies. */
import {
  Code,
  decodeCommandResult,
  decodeReply,
  encodeCommandRequest,
  errorTextOf,
  opFor,
  unitOf,
  WOKEN_COMMAND,
} from '@cashe/codec';
import { commandNamed, keysOf } from '@cashe/commands';
import { HostClient } from '../../../../core/host/test/support/host-client.js';
import { startCluster } from './command-cluster.js';

/** A string is a command with its arguments separated by spaces. */
export function unit(command) {
  return typeof command === 'string' ? unitOf(command.split(' ')) : command;
}

export function multi(commands, watches = []) {
  return { commands: commands.map((command) => command.split(' ')), isTransaction: true, watches };
}

function request(commands, connection = 0) {
  const units = commands.map(unit);
  const args = units[0].commands[0];
  const command = commandNamed(args[0]);
  const key =
    (command?.blocking || args[0] === WOKEN_COMMAND ? keysOf(command, args)[0] : args[1]) ?? 'any';
  const fields = { database: 0, protocol: 2, units, scripts: [], suppliesScripts: false };
  return [key, encodeCommandRequest({ ...fields, connection })] as const;
}

export const execute = (...commands) => opFor.execute(...request(commands));
export const executeFrom = (connection, command) =>
  opFor.execute(...request([command], connection));
export const query = (...commands) => opFor.query(...request(commands));

/** Status and error replies become their text. */
function plain(reply) {
  if (Array.isArray(reply)) return reply.map(plain);
  if (reply?.kind === 'nullArray') return 'aborted';
  return errorTextOf(reply) ?? reply?.text ?? reply;
}

/** Returns the replies to the first op of a batch. */
export function repliesOf(response) {
  if (response.code !== Code.OK) throw new Error(`rejected: ${response.code} ${response.message}`);
  const bytes =
    response.kind === 'read' ? response.results[0].value : response.exceptions[0].result;
  return decodeCommandResult(bytes).replies.map((reply) => plain(decodeReply(reply)));
}

export async function startCommands(options = {}, origin = undefined) {
  const sim = await startCluster(options);
  const leader = await sim.waitForLeader();
  const connect = async () => {
    const client = new HostClient(sim, origin);
    await client.open(leader);
    return client;
  };
  const client = await connect();
  return {
    sim,
    leader,
    client,
    connect,
    write: async (...commands) => repliesOf(await client.write(leader, [execute(...commands)])),
    read: async (...commands) => repliesOf(await client.read(leader, [query(...commands)])),
    /** Starts all writes in one turn, and resolves to their responses. */
    together: async (...writes) => {
      const responses = [];
      let count = 0;
      for (const [at, [sender, ops, numbers]] of writes.entries()) {
        const done = (response) => {
          responses[at] = response;
          count += 1;
        };
        sender.send(leader, ops, done, { firstOutstanding: 1, ...numbers });
      }
      await sim.time.until(() => count === writes.length, 20_000, 'all responses');
      return responses;
    },
  };
}

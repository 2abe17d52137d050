/** Command-line options of `npm run chaos -- fuzz`. */
import { randomInt } from 'node:crypto';
import { parseCommand, wholeNumber } from '@cashe/bench';

type Command =
  | { readonly kind: 'help' }
  | {
      readonly kind: 'run';
      readonly seed: number;
      readonly from: number;
      readonly inputs: number;
      readonly certs: string | undefined;
    };

export const fuzzUsage = `usage: npm run chaos -- fuzz [options]

Starts three server processes and sends malformed HTTP/2, gRPC, protobuf, JSON and TLS to every
port while a client writes and reads. Exits with 1 if an input gets no proper response, a node
crashes or logs an error, the client fails, or memory leaks. Files go to ./data/fuzz.

  --inputs N   number of inputs; default 10,000
  --seed N     the same seed sends the same inputs; default random
  --from N     index of the first input; add --inputs 1 to replay a single input
  --certs DIR  TLS on every port: ca.crt, client.crt and .key, and n0, n1, n2 .crt and .key`;

const seedMax = 2 ** 31 - 1;
const inputsMax = 1_000_000_000;

export function parseFuzzCommand(args: readonly string[]): Command {
  const text = { type: 'string' } as const;
  const { values } = parseCommand({
    args: [...args],
    options: {
      inputs: { ...text, default: '10000' },
      seed: text,
      from: { ...text, default: '0' },
      certs: text,
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return { kind: 'help' };
  return {
    kind: 'run',
    seed:
      values.seed === undefined ? randomInt(seedMax) : wholeNumber('seed', values.seed, 0, seedMax),
    from: wholeNumber('from', values.from, 0, inputsMax),
    inputs: wholeNumber('inputs', values.inputs, 1, inputsMax),
    certs: values.certs,
  };
}

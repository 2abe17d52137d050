/**
 * A member whose REST address was stated in place of its client address, as minicacher's nodes are
 * told where to join. Asked there, it says where its clients connect.
 */
import { z } from 'zod';
import { parseAddress } from '../../net/address.js';

const ASK_MS = 5_000;
/** What a member says of itself and its cluster is far smaller. */
const RESPONSE_BYTES_MAX = 4 * 1024 * 1024;

const status = z.object({ client_address: z.string() });

/** undefined when no member answers REST there, without TLS. */
export async function clientAddressBehind(
  restAddress: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  try {
    const answer = await fetch(`http://${restAddress}/v1/cluster`, {
      redirect: 'error',
      signal: AbortSignal.any([signal, AbortSignal.timeout(ASK_MS)]),
    });
    const { client_address: address } = status.parse(JSON.parse(await textOf(answer)));
    return parseAddress(address, 'advertise').ok ? address : undefined;
  } catch {
    return undefined; // Whoever asks tells why the address itself did not do.
  }
}

async function textOf({ body }: Response): Promise<string> {
  const parts: Uint8Array[] = [];
  let bytes = 0;
  for await (const part of body ?? []) {
    bytes += part.byteLength;
    if (bytes > RESPONSE_BYTES_MAX) throw new Error('this is no answer of a member');
    parts.push(part);
  }
  return Buffer.concat(parts).toString();
}

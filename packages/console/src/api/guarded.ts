/**
 * Writes that depend on a part of a key, such as one field. Unlike WATCH, they succeed in a
 * collection that others keep writing to.
 */
import type { Bytes } from '../ui/bytes.js';
import { ApiError } from './client.js';
import { bytesOf, type Command, type Database, itemsOf, type Reply } from './execute.js';

/**
 * ARGV holds a digest, the number of reads, and then the reads and the writes, each after its
 * length. Without a digest, the script returns that of the reads' replies, and the replies. With
 * one, it returns the writes' replies, or nil if the reads' replies have changed. The idle time in
 * a reply of XPENDING always changes, so it is left out.
 */
const SCRIPT = `local at = 3
local function run(count)
  local replies = {}
  while at <= #ARGV and #replies < count do
    local name, last = ARGV[at + 1], at + ARGV[at]
    local reply = redis.pcall(unpack(ARGV, at + 1, last))
    if type(reply) == 'table' and reply.err then return reply end
    if name == 'XPENDING' and reply[1] then reply[1][3] = 0 end
    at, replies[#replies + 1] = last + 1, reply
  end
  return replies
end
local found = run(tonumber(ARGV[2]))
if found.err then return found end
local digest = redis.sha1hex(cmsgpack.pack(found))
if ARGV[1] == '' then return { digest, found } end
return digest == ARGV[1] and run(#ARGV)`;

export function staleError(noun: string): ApiError {
  return new ApiError(
    'CONFLICT',
    `Nothing was changed, because this ${noun} has been modified or removed since you loaded it. ` +
      'Reload the key to see its current state.',
  );
}

interface GuardedWrite {
  readonly key: Bytes;
  /** What the write changes, for the error message. */
  readonly noun: string;
  readonly reads: readonly Command[];
  /** Gets the replies of the reads as in RESP2. Throws unless they are what the user has seen. */
  writesFor(replies: readonly Reply[]): readonly Command[];
}

/** Runs the writes only if the reads' replies are unchanged. Returns the writes' replies. */
export async function writeGuarded(db: Database, write: GuardedWrite): Promise<readonly Reply[]> {
  const { key, reads } = write;
  const args = (digest: Bytes, writes: readonly Command[]): Command => {
    const commands = [...reads, ...writes].flatMap((command) => [command.length, ...command]);
    return [SCRIPT, 1, key, digest, reads.length, ...commands];
  };
  const [digest, found] = itemsOf(await db.read(['EVAL_RO', ...args('', [])]));
  const replies = await db.run(['EVAL', ...args(bytesOf(digest), write.writesFor(itemsOf(found)))]);
  if (replies === null) throw staleError(write.noun);
  return itemsOf(replies);
}

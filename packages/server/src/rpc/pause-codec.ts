/** Encodes the `PauseNotice` and `PauseResponse` messages of the AppendEntries stream. */
import type { WireReader, WireWriter } from '@cashe/codec';
import type { PauseMessage, PeerMessage } from '@cashe/host';

export function isPauseMessage(message: PeerMessage): message is PauseMessage {
  return message.kind === 'pauseNotice' || message.kind === 'pauseResponse';
}

export function writePauseMessage(writer: WireWriter, message: PauseMessage): void {
  writer.uint(1, message.number);
  if (message.kind === 'pauseResponse') return;
  writer.uint(2, message.ms);
  writer.uint(3, message.overrun);
}

export function readPauseMessage(
  reader: WireReader,
  kind: PauseMessage['kind'],
  { from, to, term }: Pick<PauseMessage, 'from' | 'to' | 'term'>,
): PauseMessage {
  const outer = reader.enter();
  let number = 0;
  let ms = 0;
  let overrun = 0;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 8) number = reader.uint();
    else if (tag === 16) ms = reader.uint();
    else if (tag === 24) overrun = reader.uint32();
    else reader.skip(tag);
  }
  reader.leave(outer);
  const common = { from, to, term, number };
  return kind === 'pauseNotice' ? { kind, ...common, ms, overrun } : { kind, ...common };
}

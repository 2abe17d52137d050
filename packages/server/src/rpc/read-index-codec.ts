/** Encodes the `ReadIndexRequest` and `ReadIndexResponse` messages of the AppendEntries stream. */
import { type Bytes, readHint, type WireReader, type WireWriter, writeHints } from '@cashe/codec';
import type { ReadIndexRequest, ReadIndexResponse } from '@cashe/host';

type Head = Pick<ReadIndexRequest, 'from' | 'to' | 'term'>;

export function writeReadIndexRequest(writer: WireWriter, request: ReadIndexRequest): void {
  writer.uint(1, request.id);
  writer.uint(2, request.logTimeMs);
  writeHints(writer, 3, request.recencyHints);
}

export function writeReadIndexResponse(writer: WireWriter, response: ReadIndexResponse): void {
  writer.uint(1, response.id);
  writer.uint(2, response.index);
  writer.uint(3, response.clusterTimeMs);
  writer.uint(4, response.wallMs);
}

export function readReadIndexRequest(reader: WireReader, head: Head): ReadIndexRequest {
  const outer = reader.enter();
  let id = 0;
  let logTimeMs = 0;
  const recencyHints: Bytes[] = [];
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 8) id = reader.uint();
    else if (tag === 16) logTimeMs = reader.uint();
    else if (tag === 26) readHint(reader, recencyHints);
    else reader.skip(tag);
  }
  reader.leave(outer);
  const { from, to, term } = head;
  return { kind: 'readIndexRequest', from, to, term, id, logTimeMs, recencyHints };
}

export function readReadIndexResponse(reader: WireReader, head: Head): ReadIndexResponse {
  const outer = reader.enter();
  let id = 0;
  let index = 0;
  let clusterTimeMs = 0;
  let wallMs = 0;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 8) id = reader.uint();
    else if (tag === 16) index = reader.uint();
    else if (tag === 24) clusterTimeMs = reader.uint();
    else if (tag === 32) wallMs = reader.uint();
    else reader.skip(tag);
  }
  reader.leave(outer);
  const { from, to, term } = head;
  return { kind: 'readIndexResponse', from, to, term, id, index, clusterTimeMs, wallMs };
}

/** The reader of clients' requests, which takes more of protobuf than stored data may use. */
import { CodecError } from '../errors.js';
import { WireReader } from './wire-reader.js';

const START_GROUP = 3;
const END_GROUP = 4;
/** Google's protobuf libraries stop at the same depth. */
const GROUP_DEPTH_MAX = 100;

/** Also skips unknown fields that have the group encoding. */
class RequestReader extends WireReader {
  override skip(tag: number, depth = 0): void {
    if (tag % 8 === END_GROUP) throw new CodecError(`group ${tag >>> 3} ends without a start`);
    if (tag % 8 === START_GROUP) this.#skipGroup(tag, depth + 1);
    else super.skip(tag);
  }

  #skipGroup(start: number, depth: number): void {
    if (depth > GROUP_DEPTH_MAX) {
      throw new CodecError(`groups are nested more than ${GROUP_DEPTH_MAX} levels deep`);
    }
    const end = start - START_GROUP + END_GROUP;
    for (let tag = this.next(); tag !== end; tag = this.next()) {
      if (tag === 0) throw new CodecError(`group ${start >>> 3} has no end`);
      this.skip(tag, depth);
    }
  }
}

export function createRequestReader(bytes: Uint8Array): WireReader {
  return new RequestReader(bytes);
}

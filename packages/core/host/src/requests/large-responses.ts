/** Delivering a very large response copies it several times, so it happens in a pause. */
import {
  type ReadResponse,
  STALLING_BYTES_MIN,
  transferMs,
  type WriteResponse,
} from '@cashe/codec';
import type { PauseRequest } from '../pauses/pauses.js';

interface Pauser {
  pause(request: PauseRequest, work: () => void): void;
}

export function pausingIfLarge<Response extends ReadResponse | WriteResponse>(
  node: Pauser,
  done: (response: Response) => void,
): (response: Response) => void {
  return (response) => {
    const bytes = bytesOf(response);
    if (bytes < STALLING_BYTES_MIN) done(response);
    else node.pause({ reason: 'transfer', msMax: transferMs(bytes) }, () => done(response));
  };
}

function bytesOf(response: ReadResponse | WriteResponse): number {
  // A read response has a large value only as its first.
  if (response.kind === 'read') return response.results.find(hasValue)?.value.length ?? 0;
  let bytes = 0;
  for (const { previous, result } of response.exceptions) {
    bytes += (previous?.value.length ?? 0) + (result?.length ?? 0);
  }
  return bytes;
}

function hasValue({ value }: ReadResponse['results'][number]): boolean {
  return value.length > 0;
}

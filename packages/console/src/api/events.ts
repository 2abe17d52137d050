/** Follows server-sent events. It uses fetch, because an EventSource cannot send a token. */
import { hasCode } from './client.js';

interface Listener {
  event(name: string, json: string): void;
  /** The stream has ended or could not be opened. It is opened again soon. */
  interrupted(): void;
}

const RETRY_MS = 1_000;
const LASTING = ['UNAUTHENTICATED', 'PERMISSION_DENIED', 'INVALID_ARGUMENT', 'TOO_LARGE'];

/** Reopens the stream until `signal` aborts. Rejects if retrying cannot help. */
export async function followEvents(
  open: () => Promise<Response>,
  listener: Listener,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    try {
      await readEvents(await open(), listener);
    } catch (error) {
      if (hasCode(error, ...LASTING)) throw error;
    }
    if (signal.aborted) return;
    listener.interrupted();
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

async function readEvents(response: Response, listener: Listener): Promise<void> {
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  let name = '';
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    // Only the new chunk is searched, because a line can have megabytes.
    const lines = chunk.value.split('\n');
    lines[0] = rest + lines[0];
    rest = lines.pop() ?? '';
    for (const line of lines) {
      if (line.startsWith('event: ')) name = line.slice('event: '.length);
      else if (line.startsWith('data: ')) listener.event(name, line.slice('data: '.length));
    }
  }
}

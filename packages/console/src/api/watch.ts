/** Follows `GET /v1/watch`. It uses fetch, because an EventSource cannot send a token. */
import { type Api, hasCode } from './client.js';

export interface Change {
  readonly kind: string;
  /** Absent in a `gap` event, which reports that changes were missed. */
  readonly key?: string;
  readonly revision?: number;
  /** Present for a collection, whose value is not sent. */
  readonly type?: string;
  /** In base64. */
  readonly value?: string;
}

interface Watcher {
  changed(change: Change): void;
  connected(isConnected: boolean): void;
}

const RETRY_MS = 1_000;

/** Resumes after interruptions until `signal` aborts. Rejects if retrying cannot help. */
export async function watchPrefix(
  api: Api,
  prefix: string,
  watcher: Watcher,
  signal: AbortSignal,
): Promise<void> {
  let after: string | undefined;
  while (!signal.aborted) {
    try {
      const response = await api.send('watch', { query: { prefix, after }, signal });
      watcher.connected(true);
      await readEvents(response, (fields) => {
        after = fields.get('id') ?? after;
        const kind = fields.get('event');
        if (kind !== undefined)
          watcher.changed({ kind, ...JSON.parse(fields.get('data') ?? '{}') });
      });
    } catch (error) {
      const lasting = ['UNAUTHENTICATED', 'PERMISSION_DENIED', 'INVALID_ARGUMENT', 'TOO_LARGE'];
      if (hasCode(error, ...lasting)) throw error;
    }
    if (signal.aborted) return;
    watcher.connected(false);
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

async function readEvents(
  response: Response,
  onEvent: (fields: ReadonlyMap<string, string>) => void,
): Promise<void> {
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const events = (rest + chunk.value).split('\n\n');
    rest = events.pop() ?? '';
    for (const event of events) {
      const fields = event.split('\n').map((line) => {
        const colon = line.indexOf(': ');
        return [line.slice(0, colon), line.slice(colon + 2)] as const;
      });
      onEvent(new Map(fields));
    }
  }
}

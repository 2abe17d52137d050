import { useEffect, useState } from 'preact/hooks';
import type { Api } from './api/client.js';
import type { Overview } from './api/overview.js';

export interface Polled {
  /** The latest overview. It stays while later polls fail. */
  readonly overview?: Overview | undefined;
  readonly error?: unknown;
}

export const CHART_SECONDS = 120;
const POLL_MS = 1_000;
const RESPONSE_MS = 5_000;

/** Polls the overview while the tab is visible, with only the details that `page` shows. */
export function useOverview(api: Api, page: string): Polled {
  const [polled, setPolled] = useState<Polled>({});
  useEffect(() => {
    const query = {
      history_seconds: page === 'overview' ? CHART_SECONDS : 1,
      samples: page === 'live' || page === 'usage',
    };
    let isOver = false;
    const poll = async (): Promise<void> => {
      for (let isFirst = true; !isOver; isFirst = false) {
        const due = new Promise((resolve) => setTimeout(resolve, POLL_MS));
        if (isFirst || !document.hidden) {
          const signal = AbortSignal.timeout(RESPONSE_MS);
          const next: Polled = await api.json<Overview>('cluster/overview', { query, signal }).then(
            (overview) => ({ overview }),
            (error: unknown) => ({ error }),
          );
          if (!isOver) setPolled(({ overview }) => ({ overview, ...next }));
        }
        await due;
      }
    };
    void poll();
    return () => {
      isOver = true;
    };
  }, [api, page]);
  return polled;
}

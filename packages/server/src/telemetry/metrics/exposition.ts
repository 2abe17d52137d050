/** Renders the text of a metrics scrape. Concurrent scrapes share one rendering. */
import type { Registry } from 'prom-client';

/** The rendered text is cached for this long, which caps the cost of frequent scrapes. */
const reuseMs = 250;

export const textType = 'text/plain; version=0.0.4; charset=utf-8';
export const openMetricsType = 'application/openmetrics-text; version=1.0.0; charset=utf-8';

export class Exposition {
  readonly #registry: Registry;
  readonly #refresh: () => void;
  readonly #nowMs: () => number;
  #text: Promise<string> | undefined;
  #madeAtMs = 0;

  constructor(registry: Registry, refresh: () => void, nowMs: () => number) {
    this.#registry = registry;
    this.#refresh = refresh;
    this.#nowMs = nowMs;
  }

  text(): Promise<string> {
    const nowMs = this.#nowMs();
    if (this.#text === undefined || nowMs - this.#madeAtMs >= reuseMs) {
      this.#madeAtMs = nowMs;
      const text = Promise.resolve().then(() => this.#make());
      this.#text = text;
      return text;
    }
    return this.#text;
  }

  async #make(): Promise<string> {
    try {
      this.#refresh();
      return await this.#registry.metrics();
    } catch (error) {
      // Do not cache a failure: the waiting scrapes fail and the next one renders again.
      this.#text = undefined;
      throw error;
    }
  }
}

/**
 * Converts Prometheus text to OpenMetrics. prom-client's own option permanently renames a
 * registry's counters, but this registry must serve both formats.
 */
export function toOpenMetrics(text: string): string {
  const lines = text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => line.replace(/^# (HELP|TYPE) (\S+)_total /, '# $1 $2 '));
  return `${lines.join('\n')}\n# EOF\n`;
}

/** Whether an Accept header lists OpenMetrics, as Prometheus's does. */
export function wantsOpenMetrics(accept: string | undefined): boolean {
  return accept?.includes('application/openmetrics-text') === true;
}

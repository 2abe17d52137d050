/** What a case has completed, and the tables that report it. */
import { Latencies } from '../common/latencies.js';
import { grouped } from '../common/table.js';

class Times extends Latencies {
  #totalMs = 0;

  override note(ms: number): void {
    super.note(ms);
    this.#totalMs += ms;
  }

  get meanMs(): number {
    return this.#totalMs / this.count;
  }

  text(): string {
    if (this.count === 0) return '-';
    const times = [this.meanMs, this.percentileMs(50), this.percentileMs(99)];
    return times.map((ms) => ms.toFixed(2)).join(' / ');
  }
}

export class Tally {
  readonly reads: Times = new Times();
  readonly writes: Times = new Times();
  staleReads = 0;
  hits = 0;
  /** Up to the end of the last request, so an overload lowers the rates. */
  seconds = 0;

  get perSecond(): number {
    return (this.reads.count + this.writes.count) / this.seconds;
  }
}

export function resultRows(title: string, tallies: ReadonlyMap<string, Tally>): string[][] {
  const times = ['Read', 'Write'].map((kind) => `${kind} mean / p50 / p99, ms`);
  return [
    [title, 'Stale reads', 'Hits', ...times, 'Requests per second', 'Writes per second'],
    ...Array.from(tallies, ([name, { reads, writes, staleReads, hits, seconds, perSecond }]) => [
      name,
      `${grouped(staleReads)} of ${grouped(reads.count)}`,
      reads.count === 0 ? '-' : `${Math.round((100 * hits) / reads.count)} %`,
      reads.text(),
      writes.text(),
      grouped(perSecond),
      grouped(writes.count / seconds),
    ]),
  ];
}

export function ratioRows(baseline: string, tallies: ReadonlyMap<string, Tally>): string[][] {
  const base = tallies.get(baseline)!;
  const text = (ratio: number): string => (Number.isFinite(ratio) ? ratio.toFixed(2) : '-');
  return [
    [`Ratio to ${baseline}`, 'Requests per second', 'Mean time of a read', 'Mean time of a write'],
    ...[...tallies]
      .filter(([name]) => name !== baseline)
      .map(([name, { perSecond, reads, writes }]) => [
        name,
        text(perSecond / base.perSecond),
        text(reads.meanMs / base.reads.meanMs),
        text(writes.meanMs / base.writes.meanMs),
      ]),
  ];
}

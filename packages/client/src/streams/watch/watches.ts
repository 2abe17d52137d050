/**
 * All watches of a client. Each watch resumes from its last positions, so no change is repeated.
 */
import type { GroupPosition, WatchPart, WatchQuery } from '@cashe/codec/api';
import type { Core } from '@cashe/engine';
import type { Time } from '@cashe/engine/api';
import type { ValueFormat } from '../../calls/values.js';
import type { Convert } from '../../keys/conversions.js';
import type { LiveMap, Watching, WatchOptions } from '../options.js';
import type { StreamFailure } from '../ports.js';
import type { StreamOptions, StreamPorts } from '../resuming-stream.js';
import { Streams } from '../streams.js';
import { type MapSource, WatchedMap } from './live-map.js';
import { KeyWatch, queryOf, type WatchReceiver, type WatchStream } from './watch.js';

interface WatchPorts extends StreamPorts<WatchQuery, WatchPart> {
  readonly core: Pick<Core, 'status' | 'onceReady' | 'rejection' | 'onRebuilt'>;
}

export class Watches {
  readonly #time: Time;
  readonly #streams: Streams<WatchQuery, WatchPart>;
  /** For each open watch, the function that restarts it on a rebuilt cluster. */
  readonly #startsOver = new Set<() => void>();

  constructor(ports: WatchPorts) {
    this.#time = ports.time;
    this.#streams = new Streams(ports);
    ports.core.onRebuilt(() => {
      for (const startOver of this.#startsOver) startOver();
    });
  }

  open<V>(
    options: WatchOptions<ValueFormat>,
    convert: Convert<V>,
    streamOptions: StreamOptions = { signal: options.signal },
  ): Watching<V> {
    const query = queryOf(options);
    return new KeyWatch({
      time: this.#time,
      convert,
      start: (receiver) => this.openParts(query, receiver, streamOptions),
    });
  }

  /** Resolves once the map has all values of the keys with `prefix`. */
  async openMap<V>(prefix: string, source: MapSource<V>): Promise<LiveMap<V>> {
    const query = { prefix, previousValues: false, currentValues: true, positions: [] };
    const map = new WatchedMap(source, this.#time, (...rest) => this.openParts(query, ...rest));
    await map.ready;
    return map;
  }

  /**
   * Starts a watch that passes the nodes' responses to `receiver` unconverted. The watch may end
   * synchronously. Without a `clusterId` in the query, it watches the client's cluster.
   */
  openParts(query: WatchQuery, receiver: WatchReceiver, options: StreamOptions): WatchStream {
    const positions = new Map<number, GroupPosition>(query.positions.map(byGroup));
    let clusterId = '';
    let owesGap = false;
    const startOver = (): void => {
      positions.clear();
      owesGap = true;
      receiver.onRebuilt();
      stream.setPaused(false);
      stream.start();
    };
    this.#startsOver.add(startOver);
    const stream = this.#streams.open(
      {
        query(ownClusterId) {
          clusterId = query.clusterId || ownClusterId;
          return { ...query, positions: [...positions.values()], clusterId };
        },
        failureIn: ({ phase }, address) =>
          query.currentValues && phase === undefined ? outdated(address) : undefined,
        onPart(part) {
          for (const position of part.positions) positions.set(position.group, position);
          const shown = owesGap ? withGap(part) : part;
          owesGap = false;
          receiver.onPart(shown, clusterId);
        },
        onEnded: (failure) => {
          this.#startsOver.delete(startOver);
          receiver.onEnded(failure);
        },
      },
      options,
    );
    return stream;
  }

  /** Call this method when the preferred node may have changed. */
  reconsider(): void {
    this.#streams.reconsider();
  }

  end(): void {
    this.#streams.end();
  }
}

function outdated(address: string): StreamFailure {
  const message = `${address} cannot begin a watch with the current values: upgrade it to 0.16`;
  return { code: 'UNAVAILABLE', message, isOutdated: true };
}

function byGroup(position: GroupPosition): [number, GroupPosition] {
  return [position.group, position];
}

function withGap(part: WatchPart): WatchPart {
  return { ...part, gap: { group: part.positions[0]?.group ?? 0, reason: 'compacted' } };
}

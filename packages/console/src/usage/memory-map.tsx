/** A treemap of the memory: each tile's area is its prefix's share. */
import { sizeText } from '@cashe/codec/units';
import type { VNode } from 'preact';
import type { PrefixUse } from '../api/overview.js';
import { visible } from '../ui/bytes.js';
import { percent } from '../ui/format.js';
import { Stored } from '../ui/parts.js';

interface Tile {
  readonly label: string;
  readonly bytes: number;
  /** The class that colours it. */
  readonly shade: string;
}

/** Smaller prefixes share one tile. */
const SHARE_MIN = 0.005;
const SHADE_COUNT = 6;
/** The map's usual width, in heights. */
const ASPECT = 4;

export function shadeOf(rank: number): string {
  return `shade-${rank % SHADE_COUNT}`;
}

/** `prefixes` are ordered by size. */
export function MemoryMap(props: { prefixes: readonly PrefixUse[]; total: number }): VNode | null {
  const { prefixes, total } = props;
  if (total === 0) return null;
  const large = prefixes.filter(({ bytes }) => bytes >= SHARE_MIN * total);
  const tiles = [
    ...large.map(({ bytes, database, pattern }, at) => {
      const label = database > 0 ? `${pattern} (db ${database})` : pattern;
      return { label, bytes, shade: shadeOf(at) };
    }),
    { label: 'Smaller prefixes', bytes: bytesOf(prefixes) - bytesOf(large), shade: '' },
    { label: 'Not examined or not readable', bytes: total - bytesOf(prefixes), shade: '' },
  ].filter(({ bytes }) => bytes >= SHARE_MIN * total);
  return (
    <div class="memory-map" role="img" aria-label="Memory by prefix, as in the table below">
      <Area tiles={tiles} total={total} aspect={ASPECT} />
    </div>
  );
}

/** Cuts the area across its longer side, into two parts of similar size. */
function Area(props: { tiles: readonly Tile[]; total: number; aspect: number }): VNode {
  const { aspect, tiles, total } = props;
  const bytes = bytesOf(tiles);
  if (tiles.length === 1) {
    const { label, shade } = tiles[0]!;
    const amount = `${sizeText(bytes)} · ${percent((100 * bytes) / total)}`;
    return (
      <div
        class={`tile ${shade}`}
        style={{ flexGrow: bytes }}
        title={`${visible(label)}: ${amount}`}
      >
        <div>
          <Stored text={label} />
          <span>{amount}</span>
        </div>
      </div>
    );
  }
  let cut = 1;
  while (cut < tiles.length - 1 && bytesOf(tiles.slice(0, cut + 1)) <= bytes / 2) cut += 1;
  const isWide = aspect >= 1.5;
  const areaOf = (part: readonly Tile[]): VNode => {
    const share = bytesOf(part) / bytes;
    return <Area tiles={part} total={total} aspect={isWide ? aspect * share : aspect / share} />;
  };
  return (
    <div class="area" style={{ flexGrow: bytes, flexDirection: isWide ? 'row' : 'column' }}>
      {areaOf(tiles.slice(0, cut))}
      {areaOf(tiles.slice(cut))}
    </div>
  );
}

export function bytesOf(parts: readonly { readonly bytes: number }[]): number {
  return parts.reduce((sum, { bytes }) => sum + bytes, 0);
}

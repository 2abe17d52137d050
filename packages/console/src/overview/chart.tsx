/** A card with a headline figure and a time series. */
import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import type { Point } from '../api/overview.js';
import { timeOfDay } from '../ui/format.js';
import { CHART_SECONDS } from '../use-overview.js';

export interface ChartSpec {
  readonly title: string;
  /** The unit of measurement, shown after the headline figure. */
  readonly unit: string;
  format(value: number): string;
  /** The card's large figure for a point in time; null if there is no measurement. */
  headline(point: Point): number | null;
  readonly series: readonly {
    readonly label: string;
    readonly color: string;
    value(point: Point): number | null;
  }[];
  /** Returns the top of the y axis, given the highest value. */
  top?(highest: number): number;
  /** The allowed intervals between the y axis's labels. Default: decimal steps. */
  readonly steps?: number[];
}

interface ChartProps {
  readonly spec: ChartSpec;
  /** One point per second, ending at `endMs`. */
  readonly history: readonly Point[];
  readonly endMs: number;
  readonly note?: string;
}

const HEIGHT = 130;

export function Chart({ spec, history, endMs, note }: ChartProps): VNode {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const [hovered, setHovered] = useState<number | undefined>(undefined);
  useLayoutEffect(() => {
    const element = box.current!;
    const created = new uPlot(optionsOf(spec, element, setHovered), [[]], element);
    plot.current = created;
    const resizes = new ResizeObserver(() => {
      created.setSize({ width: element.clientWidth, height: HEIGHT });
    });
    resizes.observe(element);
    return () => {
      resizes.disconnect();
      created.destroy();
    };
  }, [spec]);
  useLayoutEffect(() => {
    const ages = history.map((_, at) => at + 1 - history.length);
    plot.current?.setData([ages, ...spec.series.map(({ value }) => history.map(value))]);
  }, [spec, history]);
  const point = history.at(hovered ?? -1);
  const shown = (value: (point: Point) => number | null): string => {
    const measured = point && value(point);
    return typeof measured === 'number' ? spec.format(measured) : '–';
  };
  const hoveredMs = endMs - 1000 * (history.length - 1 - (hovered ?? 0));
  return (
    <div class="card chart">
      <div class="row">
        <h2 class="grow">{spec.title}</h2>
        <div class="legend">
          {hovered !== undefined && <span>{timeOfDay(hoveredMs)}</span>}
          {spec.series.length > 1 &&
            spec.series.map(({ label, color, value }) => (
              <span key={label}>
                <span class="swatch" style={{ background: color }} />
                {label} {shown(value)}
              </span>
            ))}
        </div>
      </div>
      <p class="figure">
        {shown(spec.headline)}
        <small>{note ?? spec.unit}</small>
      </p>
      <div ref={box} class="plot" role="img" aria-label={`${spec.title} in the last two minutes`} />
    </div>
  );
}

function optionsOf(
  spec: ChartSpec,
  element: HTMLElement,
  onHover: (index: number | undefined) => void,
): uPlot.Options {
  const axis = {
    // A function, so that each redraw picks up the current theme.
    stroke: () => getComputedStyle(element).color,
    font: '11px system-ui, sans-serif',
    ticks: { show: false },
  };
  const top = spec.top ?? ((highest) => Math.max(4, 1.15 * highest));
  return {
    width: element.clientWidth,
    height: HEIGHT,
    padding: [8, 14, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    scales: {
      x: { time: false, range: () => [-CHART_SECONDS, 0] },
      y: { range: (_plot, _lowest, highest) => [0, top(highest ?? 0)] },
    },
    axes: [
      {
        ...axis,
        size: 24,
        grid: { show: false },
        incrs: [30, 60],
        values: (_plot, ages) => ages.map((age) => (age === 0 ? 'now' : `${age}s`)),
      },
      {
        ...axis,
        size: 62,
        space: 26,
        ...(spec.steps && { incrs: spec.steps }),
        grid: { stroke: '#8b91a72e', width: 1 },
        values: (_plot, values) => values.map((value) => (value === 0 ? '' : spec.format(value))),
      },
    ],
    series: [
      {},
      ...spec.series.map(({ color }) => ({
        stroke: color,
        fill: `${color}1f`,
        width: 1.75,
        // Only a point without neighbours needs a dot to be seen.
        points: { show: false, size: 4, fill: color, filter: isolatedPoints },
      })),
    ],
    hooks: { setCursor: [({ cursor }) => onHover(cursor.idx ?? undefined)] },
  };
}

function isolatedPoints({ data }: uPlot, series: number): number[] {
  const values = data[series] ?? [];
  const has = (at: number): boolean => typeof values[at] === 'number';
  return [...values.keys()].filter((at) => has(at) && !has(at - 1) && !has(at + 1));
}

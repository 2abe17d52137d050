/**
 * Plots comparison results as SVG. The background is transparent and the colours work on both light
 * and dark pages, because an embedded image cannot detect the page's theme.
 */
import { grouped } from '../common/table.js';
import { type Spread, spreadOf } from '../rounds/ratios.js';
import type { Measured } from './report.js';
import { type Subject, subjectTitles } from './subjects.js';

interface Style {
  readonly color: string;
  /**
   * SVG dash pattern. The two unary gRPC clients are dashed, so that they can be distinguished from
   * the SDK and Redis without colour.
   */
  readonly dash: string;
}

export const inkColor = '#767f8a';
export const subjectStyles: Readonly<Record<Subject, Style>> = {
  sdk: { color: '#2f81f7', dash: '' },
  redis: { color: '#e5484d', dash: '' },
  'redis-pipelined': { color: '#e5484d', dash: '2 3' },
  grpc: { color: '#2f81f7', dash: '7 4' },
  etcd: { color: '#b8730a', dash: '7 4' },
  'redis-replicated': { color: '#e5484d', dash: '7 4' },
  baseline: { color: inkColor, dash: '' },
};

const width = 890;
const height = 430;
const top = 78;
const bottom = 352;
const panelWidth = 350;
const panelLefts = [90, 520];
/** Horizontal padding before the first and after the last data point. */
const inset = 24;
const gridStroke = `stroke="${inkColor}" stroke-opacity="0.35"`;
const opTitles = { set: 'sets per second', get: 'gets per second' } as const;

interface Point {
  readonly callers: number;
  readonly rate: Spread;
}

export function plotOf(results: readonly Measured[], subtitle: string): string {
  const subjects = (Object.keys(subjectStyles) as Subject[]).filter((subject) =>
    results.some(({ rates }) => rates[subject] !== undefined),
  );
  const all = results.flatMap(({ rates }) => Object.values(rates).flat());
  const from = Math.floor(Math.log10(Math.min(...all)));
  const decades = { from, to: Math.max(from + 1, Math.ceil(Math.log10(Math.max(...all)))) };
  const ops = [...new Set(results.map(({ op }) => op))];
  const panels = ops.map((op, index) => {
    const ofOp = results.filter((one) => one.op === op);
    return panel(panelLefts[index] ?? 0, opTitles[op], ofOp, subjects, decades);
  });
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" role="img"`,
    ` font-family="system-ui, sans-serif" font-size="13" fill="${inkColor}">`,
    '<title>Throughput by the number of callers</title>',
    ...subjects.map(legend),
    ...panels,
    text(width / 2, height - 8, subtitle, 'middle'),
    '</svg>\n',
  ].join('\n');
}

interface Decades {
  readonly from: number;
  readonly to: number;
}

function panel(
  left: number,
  title: string,
  results: readonly Measured[],
  subjects: readonly Subject[],
  { from, to }: Decades,
): string {
  const counts = results.map(({ callers }) => callers);
  const step = (panelWidth - 2 * inset) / Math.max(1, counts.length - 1);
  const x = (callers: number): number => left + inset + counts.indexOf(callers) * step;
  const y = (rate: number): number =>
    bottom - ((Math.log10(rate) - from) / (to - from)) * (bottom - top);
  const grid = Array.from({ length: to - from + 1 }, (_, index) => {
    const value = 10 ** (from + index);
    const line = `<path d="M${left} ${px(y(value))}h${panelWidth}" ${gridStroke}/>`;
    return `${line}\n${text(left - 8, y(value) + 4, grouped(value), 'end')}`;
  });
  return [
    text(left, top - 14, title, 'start', ' font-weight="600"'),
    ...grid,
    ...counts.map((callers) => text(x(callers), bottom + 20, grouped(callers), 'middle')),
    text(left + panelWidth / 2, bottom + 38, 'callers at once', 'middle'),
    ...subjects.map((subject) => {
      const points = results.map(({ callers, rates }) => ({
        callers,
        rate: spreadOf(rates[subject] ?? []),
      }));
      return series(subject, points, x, y);
    }),
  ].join('\n');
}

/**
 * Draws a line through the medians, with a bar from the slowest to the fastest round at each point.
 */
function series(
  subject: Subject,
  points: readonly Point[],
  x: (callers: number) => number,
  y: (rate: number) => number,
): string {
  const { color, dash } = subjectStyles[subject];
  const at = ({ callers, rate }: Point): string => `${px(x(callers))} ${px(y(rate.median))}`;
  const spreads = points.map(
    ({ callers, rate }) => `M${px(x(callers))} ${px(y(rate.min))}V${px(y(rate.max))}`,
  );
  const dots = points.map(
    ({ callers, rate }) => `<circle cx="${px(x(callers))}" cy="${px(y(rate.median))}" r="3.5"/>`,
  );
  return [
    `<g fill="${color}" stroke="${color}">`,
    `<path d="M${points.map(at).join('L')}" fill="none" stroke-width="2"${dashed(dash)}/>`,
    `<path d="${spreads.join('')}" stroke-width="4" stroke-opacity="0.5"/>`,
    `${dots.join('')}</g>`,
  ].join('\n');
}

function legend(subject: Subject, index: number): string {
  const left = 20 + index * 172;
  const { color, dash } = subjectStyles[subject];
  const line = `<path d="M${left} 22h34" stroke="${color}" stroke-width="2.5"${dashed(dash)}/>`;
  return `${line}\n${text(left + 42, 26, subjectTitles[subject], 'start')}`;
}

function dashed(dash: string): string {
  return dash === '' ? '' : ` stroke-dasharray="${dash}"`;
}

function text(x: number, y: number, words: string, anchor: string, more = ''): string {
  const escaped = words.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
  return `<text x="${px(x)}" y="${px(y)}" text-anchor="${anchor}"${more}>${escaped}</text>`;
}

function px(value: number): string {
  return String(Math.round(value * 10) / 10);
}

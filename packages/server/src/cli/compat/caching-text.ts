/** Says in `cashe status` which promises of caching an unfinished upgrade does not keep yet. */
import { FeatureFormat } from '@cashe/codec';
import type { StatusResponse } from '@cashe/proto';

const limitations: readonly (readonly [format: number, text: string])[] = [
  [FeatureFormat.loadTokens, 'invalidations are not final: getOrSet can store an outdated value'],
  [
    FeatureFormat.lateTags,
    'an invalidation is final only for the tags that are named before a load',
  ],
];

export function cachingLines(responses: readonly StatusResponse[]): string[] {
  const serving = responses.filter(({ waitingFor }) => waitingFor === '');
  const oldest = Math.min(...serving.map((one) => one.formatVersionMax));
  const newest = Math.max(
    ...serving.map((one) => one.releaseFormatVersion || one.formatVersionMax),
  );
  const found = limitations.find(([format]) => oldest < format && format <= newest);
  return found ? [`until every node has log format ${found[0]}, ${found[1]}`] : [];
}

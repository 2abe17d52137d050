/** Says in `cashe status` that an unfinished upgrade keeps the SDK from caching. */
import { FeatureFormat } from '@cashe/codec';
import type { StatusResponse } from '@cashe/proto';

export function cachingLines(responses: readonly StatusResponse[]): string[] {
  const serving = responses.filter(({ waitingFor }) => waitingFor === '');
  const oldest = Math.min(...serving.map((one) => one.formatVersionMax));
  const newest = Math.max(
    ...serving.map((one) => one.releaseFormatVersion || one.formatVersionMax),
  );
  const format = FeatureFormat.lateTags;
  if (oldest >= format || newest < format) return [];
  return [`until every node has log format ${format}, cached functions and getOrSet run uncached`];
}

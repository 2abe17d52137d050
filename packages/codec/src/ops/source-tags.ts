// A source tag marks a cached result that a data source, such as a database, keeps up to date.
// The source sends each invalidation once, so such results must not come back from the past.
const SOURCE_MARK = ':<source>';

export function sourceTag(functionName: string, source: string): string {
  return functionName + SOURCE_MARK + source;
}

/** Returns the name of the data source that the tag stands for, if it stands for one. */
export function sourceIn(tag: string): string | undefined {
  const at = tag.indexOf(SOURCE_MARK);
  return at < 0 ? undefined : tag.slice(at + SOURCE_MARK.length);
}

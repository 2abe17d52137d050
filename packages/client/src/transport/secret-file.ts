/**
 * Explains why a key or token file could not be read. Node's message repeats the path, which is the
 * secret itself if the caller passed that by mistake. So a path is shown only if it looks like one.
 */
export function unreadableReason(path: string, error: unknown): string {
  const { code, message } = Object(error) as { code?: string; message?: string };
  const isPath = /^(\/[a-z]+\/|\.{1,2}\/|[a-z]:\\)|^\S{1,200}\.\w{1,5}$/i.test(path);
  if (isPath && message !== undefined) return message;
  return `${code ?? 'error'} (the path is not shown, because it could be a secret)`;
}

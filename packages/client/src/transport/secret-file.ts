/**
 * Explains why a key or token file could not be read. Node's error message includes the path, and a
 * caller may have passed the secret itself instead of a path. So that message is used only if the
 * argument looks like a path.
 */
export function unreadableReason(path: string, error: unknown): string {
  const { code, message } = Object(error) as { code?: string; message?: string };
  const isPath = /^(\/[a-z]+\/|\.{1,2}\/|[a-z]:\\)|^\S{1,200}\.\w{1,5}$/i.test(path);
  if (isPath && message !== undefined) return message;
  return `${code ?? 'error'} (the path is not shown, because it could be a secret)`;
}

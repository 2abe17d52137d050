/**
 * Notices that Koa's middleware has thrown. Middleware after the cache may catch the error and
 * respond with 200, and Koa has no hook for that, so this wraps the application's middleware.
 */
type Middleware = (context: object, next: unknown) => unknown;

const listeners = new WeakMap<object, () => void>();
const wrappers = new WeakSet<object>();

export function onKoaError(context: object, listener: () => void): void {
  listeners.set(context, listener);
  const list: Middleware[] = Reflect.get(context, 'app')?.middleware ?? [];
  for (const [at, middleware] of list.entries()) {
    if (wrappers.has(middleware)) continue;
    // A proxy keeps the name and the properties, which routers and tracing use.
    list[at] = new Proxy(middleware, { apply });
    wrappers.add(list[at]);
  }
}

async function apply(middleware: Middleware, self: unknown, args: object[]): Promise<unknown> {
  try {
    return await Reflect.apply(middleware, self, args);
  } catch (error) {
    listeners.get(args[0]!)?.();
    throw error;
  }
}

/** Tells which handler of Koa or Hono has kept a request. Neither has a hook for that. */
export type Handler = (context: object, next: (...args: unknown[]) => unknown) => unknown;

const responders = new WeakMap<object, Handler>();
const wrappers = new WeakSet<Handler>();

/** Replaces a handler in its router's list with a proxy, which keeps its name and properties. */
export function followHandler(list: Handler[], at: number): void {
  const handler = list[at];
  if (typeof handler !== 'function' || wrappers.has(handler)) return;
  const wrapper: Handler = new Proxy(handler, {
    apply(_handler, self, [context, next]: Parameters<Handler>): unknown {
      responders.set(context, wrapper);
      return handler.call(self, context, (...args) => {
        responders.delete(context);
        return next(...args);
      });
    },
  });
  wrappers.add(wrapper);
  list[at] = wrapper;
}

/** The last followed handler that has run, unless it has passed the request on. */
export function responderOf(context: object): Handler | undefined {
  return responders.get(context);
}

/** The child's side of a WorkerProcess. */

// The resource usage probe is imported here rather than preloaded with --import. If preloaded, it
// would start reading IPC messages before this module listens, and early load requests would be
// lost.
import '../cluster/node-probe.js';

export function serveRequests<Request>(handle: (request: Request) => Promise<unknown>): void {
  process.on('message', ({ id, request }: { id?: number; request?: Request }) => {
    // Messages without a `request` are for the resource usage probe, which shares the IPC channel.
    if (id === undefined || request === undefined) return;
    handle(request).then(
      (value) => process.send?.({ id, value }),
      (error: unknown) => process.send?.({ id, error: String(error) }),
    );
  });
  // node-probe.ts unrefs the IPC channel. Ref it again, because nothing else keeps this process
  // alive while it waits for requests.
  process.channel?.ref();
  process.once('disconnect', () => process.exit());
}

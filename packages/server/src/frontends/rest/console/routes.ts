/** Serves the web console's files at `/console/`, and the command table. Both are public. */
import { commands } from '@cashe/commands';
import type { FastifyInstance } from 'fastify';
import { type ConsoleFiles, loadConsoleFiles } from './files.js';

export function addConsoleRoutes(scope: FastifyInstance): void {
  let loading: Promise<ConsoleFiles> | undefined;
  // The locations are relative, so that the console also works behind a proxy that adds a prefix.
  scope.get('/', (_request, reply) => reply.redirect('console/', 302));
  scope.get('/console', (_request, reply) => reply.redirect('console/', 302));
  scope.get('/console/api/commands', async () =>
    commands.map(({ name, summary, syntax, reply }) => ({ name, summary, syntax, reply })),
  );
  scope.get('/console/*', async (request, reply) => {
    loading ??= loadConsoleFiles().catch((error: unknown) => {
      loading = undefined;
      throw error;
    });
    const { files, policy } = await loading;
    const file = files.get((request.params as { readonly '*': string })['*']);
    if (file === undefined) {
      reply.code(404).type('text/plain; charset=utf-8');
      return 'The console has no such file.\n';
    }
    reply.headers({
      'content-security-policy': policy,
      'x-content-type-options': 'nosniff',
      'referrer-policy': 'no-referrer',
      'cross-origin-resource-policy': 'same-origin',
      'cache-control': 'no-cache',
      vary: 'accept-encoding',
      etag: file.etag,
    });
    if (request.headers['if-none-match'] === file.etag) return reply.code(304).send();
    reply.type(file.type);
    if (!/\bgzip\b(?!;q=0(\.0*)?(,|$))/.test(request.headers['accept-encoding'] ?? '')) {
      return file.plain;
    }
    reply.header('content-encoding', 'gzip');
    return file.gzipped;
  });
}

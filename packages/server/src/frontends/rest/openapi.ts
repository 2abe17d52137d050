/** Generates the OpenAPI 3.1 document from the routes' schemas, so the two cannot diverge. */
import { fastifySwagger } from '@fastify/swagger';
import type { FastifyInstance } from 'fastify';

const idempotencyKey = {
  type: 'string',
  minLength: 1,
  maxLength: 255,
  description:
    'A repeat of the request with this key returns the first result and changes nothing.',
};

/** Call this before registering the routes, so that the document includes all of them. */
export function addOpenApi(scope: FastifyInstance): void {
  scope.register(fastifySwagger, {
    // The header has no schema in the routes, because reads ignore it even if it is invalid.
    transform: ({ route, schema, url }) => {
      const isWrite = !/GET|HEAD/.test(String(route.method)) && !url.includes('/cluster');
      if (!isWrite) return { schema, url };
      const given = schema?.headers as { readonly properties?: object } | undefined;
      const properties = { ...given?.properties, 'idempotency-key': idempotencyKey };
      return { schema: { ...schema, headers: { type: 'object', ...given, properties } }, url };
    },
    transformObject: (found) => {
      // Always OpenAPI, as configured below; the Swagger 2 branch only satisfies the type.
      if ('openapiObject' in found) return shareTitled(found.openapiObject);
      return found.swaggerObject;
    },
    openapi: {
      openapi: '3.1.0',
      info: {
        title: 'Cashe REST API',
        version: '1',
        description:
          'A strongly consistent cache over HTTP/1.1. Any node accepts any request. A write is ' +
          'acknowledged only after a majority of replicas has it on stable storage.',
        license: { name: 'Apache-2.0', identifier: 'Apache-2.0' },
      },
      components: {
        securitySchemes: {
          token: { type: 'http', scheme: 'bearer', description: 'An access policy token.' },
        },
      },
      // `{}` makes the token optional: a caller may be anonymous or use a client certificate.
      security: [{}, { token: [] }],
    },
  });
}

export function addOpenApiRoute(scope: FastifyInstance): void {
  // Needs no permission, but is authenticated like the rest of /v1.
  scope.get('/openapi.json', { schema: { hide: true } }, () => scope.swagger());
}

/** Moves each titled schema to `components.schemas` and replaces its uses with a `$ref`. */
function shareTitled<T extends object>(document: T): T {
  const schemas: Record<string, unknown> = {};
  const shared = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(shared);
    if (typeof value !== 'object' || value === null) return value;
    const entries = Object.entries(value).map(([name, part]) => [name, shared(part)]);
    const copy = Object.fromEntries(entries) as Record<string, unknown>;
    const { title } = copy;
    if (typeof title !== 'string' || typeof copy['type'] !== 'string') return copy;
    schemas[title] = copy;
    return { $ref: `#/components/schemas/${title}` };
  };
  const copy = shared(document) as T & { readonly components: object };
  return { ...copy, components: { ...copy.components, schemas } };
}

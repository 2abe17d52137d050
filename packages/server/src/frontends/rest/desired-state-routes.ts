/** `/v1/cluster/settings` and `/v1/cluster/access`: the replicated settings and access policy. */
import type { AccessPolicy, AccessVerb } from '@cashe/codec';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { setAccessCall } from '../shared/admin-calls.js';
import type { CallContext } from '../shared/dispatcher.js';
import { acceptJsonBodies } from './body.js';
import { desiredStateSchemas } from './desired-state-schemas.js';
import type { RouteParts } from './parts.js';
import { changesOf, settingsJson } from './settings-json.js';

interface PolicyJson {
  readonly roles: readonly {
    readonly name: string;
    readonly grants: readonly { readonly verb: AccessVerb; readonly prefix: string }[];
  }[];
  readonly bindings: readonly { readonly principal: string; readonly role: string }[];
  readonly tokens: readonly { readonly name: string; readonly sha256?: string }[];
}

export function addDesiredStateRoutes(scope: FastifyInstance, options: RouteParts): void {
  const { served, limits, budget } = options;
  acceptJsonBodies(scope, { budget, bytesMax: () => limits.jsonBytesMax });
  const schemaOf = (verb: keyof typeof desiredStateSchemas) => ({
    schema: desiredStateSchemas[verb],
  });
  const settings = '/cluster/settings';
  scope.get(settings, schemaOf('getSettings'), served.handle('getSettings', getSettings));
  scope.patch(
    settings,
    schemaOf('changeSettings'),
    served.handle('changeSettings', changeSettings),
  );
  const access = '/cluster/access';
  scope.get(access, schemaOf('getAccess'), served.handle('getAccess', getAccess));
  scope.put(access, schemaOf('setAccess'), served.handle('setAccess', setAccess));
}

async function getSettings(
  _request: FastifyRequest,
  _reply: FastifyReply,
  call: CallContext,
): Promise<unknown> {
  const response = await call.send({ kind: 'getSettings' }, 'settings');
  return { settings: settingsJson(response.settings), revision: response.revision };
}

async function changeSettings(
  request: FastifyRequest,
  reply: FastifyReply,
  call: CallContext,
): Promise<unknown> {
  const changes = changesOf(request.body as Readonly<Record<string, unknown>>);
  const { settings, revision } = await call.send({ kind: 'changeSettings', changes }, 'settings');
  reply.header('cashe-outcome', 'committed');
  return { settings: settingsJson(settings), revision };
}

async function getAccess(
  _request: FastifyRequest,
  _reply: FastifyReply,
  call: CallContext,
): Promise<unknown> {
  const response = await call.send({ kind: 'getAccess' }, 'access');
  const { roles, bindings, tokens } = response.policy;
  // Return only the token names. A PUT keeps the hash of a token listed without one, so a client
  // can send this policy back unchanged.
  const names = tokens.map(({ name }) => ({ name }));
  return { policy: { roles, bindings, tokens: names }, revision: response.revision };
}

async function setAccess(
  request: FastifyRequest,
  reply: FastifyReply,
  call: CallContext,
): Promise<unknown> {
  const { policy, expected_revision: expectedRevision } = request.body as AccessBody;
  const order = setAccessCall({ policy: policyOf(policy), expectedRevision });
  const { revision } = await call.send(order, 'accessSet');
  reply.header('cashe-outcome', 'committed');
  return { revision };
}

interface AccessBody {
  readonly policy: PolicyJson;
  readonly expected_revision: number;
}

/** Converts a JSON policy. A missing token hash becomes '', which means "keep the current hash". */
function policyOf({ roles, bindings, tokens }: PolicyJson): AccessPolicy {
  const hashed = tokens.map(({ name, sha256 = '' }) => ({ name, sha256 }));
  return { roles, bindings, tokens: hashed };
}

/** JSON schemas and OpenAPI descriptions of the settings and access routes. */
import { changeableSettings, settingNames } from '@cashe/codec';
import {
  body,
  errorResponse,
  jsonResponse,
  named,
  objectOf,
  otherErrors,
  outcomeHeader,
  type Schema,
  timeoutQuery,
} from './schemas.js';
import { settingSchemas } from './settings-json.js';

const text: Schema = { type: 'string' };
const revision: Schema = {
  type: 'integer',
  minimum: 0,
  description: 'Starts at 1 when the cluster is bootstrapped and increases with each change.',
};

const settings = objectOf({
  settings: named('Settings', objectOf(settingSchemas(settingNames))),
  revision,
});

const list = (items: Schema): Schema => ({ type: 'array', items });
const grant = body(
  {
    verb: { type: 'string', enum: ['read', 'write', 'admin'] },
    prefix: { type: 'string', description: 'The key prefix; empty matches every key.' },
  },
  ['verb', 'prefix'],
);
const role = body({ name: text, grants: list(grant) }, ['name', 'grants']);
const binding = body({ principal: text, role: text }, ['principal', 'role']);
const token = body(
  {
    name: text,
    sha256: { type: 'string', description: 'Hex hash of the token; omit to keep the current one.' },
  },
  ['name'],
);
const policyOf = (tokens: Schema): Schema =>
  body({ roles: list(role), bindings: list(binding), tokens: list(tokens) }, [
    'roles',
    'bindings',
    'tokens',
  ]);

interface DesiredStateSchemas {
  readonly getSettings: Schema;
  readonly changeSettings: Schema;
  readonly getAccess: Schema;
  readonly setAccess: Schema;
}

export const desiredStateSchemas: DesiredStateSchemas = {
  getSettings: {
    operationId: 'getSettings',
    summary: 'Returns the replicated settings',
    querystring: timeoutQuery,
    response: { 200: jsonResponse('Settings.', settings), ...otherErrors },
  },
  changeSettings: {
    operationId: 'changeSettings',
    summary: 'Changes replicated settings online; omitted settings keep their values',
    querystring: timeoutQuery,
    body: body(settingSchemas(changeableSettings), []),
    response: {
      200: jsonResponse('The updated settings.', settings, outcomeHeader),
      ...otherErrors,
    },
  },
  getAccess: {
    operationId: 'getAccess',
    summary: 'Returns the access policy, without token hashes',
    querystring: timeoutQuery,
    response: {
      200: jsonResponse(
        'Policy.',
        objectOf({ policy: policyOf(body({ name: text }, ['name'])), revision }),
      ),
      ...otherErrors,
    },
  },
  setAccess: {
    operationId: 'setAccess',
    summary: 'Replaces the access policy; each node enforces it as soon as it applies the change',
    querystring: timeoutQuery,
    body: body(
      {
        policy: policyOf(token),
        expected_revision: { ...revision, description: 'The current policy revision.' },
      },
      ['policy', 'expected_revision'],
    ),
    response: {
      200: jsonResponse('The policy is in effect.', objectOf({ revision }), outcomeHeader),
      409: errorResponse('The policy has changed since `expected_revision` (ABORTED).'),
      ...otherErrors,
    },
  },
};

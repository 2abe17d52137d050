/** Schemas of the settings and access routes. */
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
  description: 'Counts the changes; 1 is what the cluster was founded with.',
};

const settings = objectOf({
  settings: named('Settings', objectOf(settingSchemas(settingNames))),
  revision,
});

const list = (items: Schema): Schema => ({ type: 'array', items });
const grant = body(
  {
    verb: { type: 'string', enum: ['read', 'write', 'admin'] },
    prefix: { type: 'string', description: 'What keys start with; empty: every key.' },
  },
  ['verb', 'prefix'],
);
const role = body({ name: text, grants: list(grant) }, ['name', 'grants']);
const binding = body({ principal: text, role: text }, ['principal', 'role']);
const token = body(
  {
    name: text,
    sha256: { type: 'string', description: 'Of the token, in hex; left out: as it was.' },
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
    summary: 'The replicated settings',
    querystring: timeoutQuery,
    response: { 200: jsonResponse('Settings.', settings), ...otherErrors },
  },
  changeSettings: {
    operationId: 'changeSettings',
    summary: 'Changes replicated settings while the cluster serves; what is left out stays',
    querystring: timeoutQuery,
    body: body(settingSchemas(changeableSettings), []),
    response: {
      200: jsonResponse('The settings now.', settings, outcomeHeader),
      ...otherErrors,
    },
  },
  getAccess: {
    operationId: 'getAccess',
    summary: 'The access policy, without the hashes of its tokens',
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
    summary: 'Replaces the access policy; in force at once on every node that has applied it',
    querystring: timeoutQuery,
    body: body(
      {
        policy: policyOf(token),
        expected_revision: { ...revision, description: 'The revision that it replaces.' },
      },
      ['policy', 'expected_revision'],
    ),
    response: {
      200: jsonResponse('In force.', objectOf({ revision }), outcomeHeader),
      409: errorResponse('Another revision is in force (ABORTED): read it again.'),
      ...otherErrors,
    },
  },
};

/** JSON schemas and OpenAPI descriptions of the settings and access routes. */
import { changeableSettings, settingNames } from '@cashe/codec';
import { requestSchema, responseSchema } from './proto-json.js';
import {
  body,
  errorResponse,
  expectedRevision,
  jsonResponse,
  named,
  objectOf,
  otherErrors,
  outcomeHeader,
  type Schema,
  timeoutQuery,
} from './schemas.js';
import { settingSchemas } from './settings-json.js';

const revision: Schema = {
  type: 'integer',
  minimum: 0,
  description: 'Starts at 1 when the cluster is bootstrapped and increases with each change.',
};

const settings = objectOf({
  settings: named('Settings', objectOf(settingSchemas(settingNames))),
  revision,
});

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
      200: jsonResponse('Policy.', responseSchema('GetAccessResponse', { revision })),
      ...otherErrors,
    },
  },
  setAccess: {
    operationId: 'setAccess',
    summary: 'Replaces the access policy; each node enforces it as soon as it applies the change',
    querystring: timeoutQuery,
    body: requestSchema('SetAccessRequest', {
      expected_revision: expectedRevision('The current policy revision.'),
    }),
    response: {
      200: jsonResponse(
        'The policy is in effect.',
        responseSchema('SetAccessResponse', { revision }),
        outcomeHeader,
      ),
      409: errorResponse('The policy has changed since `expected_revision` (ABORTED).'),
      ...otherErrors,
    },
  },
};

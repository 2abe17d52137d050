import { type OptionTable, rule } from '../core/option-check.js';
import { flag, optionTables } from '../options/known-options.js';
import { endpointOf } from '../transport/endpoint.js';

export const adminCallTable: OptionTable = {
  ...optionTables.invalidateTag,
  name: 'an admin call',
  rules: {
    ...optionTables.invalidateTag.rules,
    endpoint: rule('host:port', (value) => typeof value === 'string' && !!endpointOf(value)),
    retry: flag,
  },
};

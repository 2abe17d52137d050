// Generates the client's services from the protos: their types, and the tables by which it checks,
// encodes, routes, pages and retries their calls. Run by gen.sh.
//
//   node scripts/generators/generate-client.mjs DESCRIPTOR_SET.json PACKAGES_DIRECTORY
import { join } from 'node:path';
import { MessageTypes } from './client/message-types.mjs';
import { behaviourOf, pathIn, requireZeroMarkers, rowOf, telltaleOf } from './client/methods.mjs';
import { spelled, tooltipsFor } from './client/tooltips.mjs';
import { readProtoTypes, typesOfMethods, writeGenerated } from './proto-types.mjs';

const [descriptorFile, packages] = process.argv.slice(2);
const all = readProtoTypes(descriptorFile);
const isPublic = ({ rules }) => !rules.internal;
for (const message of all.messages.values()) message.fields = message.fields.filter(isPublic);

/** `KV` becomes `kv`, and `SortedSets` becomes `sortedSets`. */
const propertyOf = (name) => name.replace(/^[A-Z]+$|^./, (start) => start.toLowerCase());

function methodsOf(service) {
  return service.methods.filter(isPublic).map((method) => {
    if (method.clientStreaming) throw new Error(`${method.name}: client streams are not supported`);
    return { ...method, row: rowOf(all.messages, service, method) };
  });
}

const services = [...all.services.values()]
  .filter(({ file }) => file.startsWith('cashe/v1/'))
  .map((service) => ({ ...service, methods: methodsOf(service) }));
const methods = services.flatMap((service) => service.methods);
const { messages, enums } = typesOfMethods(all, methods);
const admin = typesOfMethods(all, all.services.get('Cluster').methods);
const requests = methods.map(({ request }) => ({ request, response: request }));
const inRequests = typesOfMethods(all, requests).messages;
for (const message of inRequests) requireZeroMarkers(message);
/** These messages name their enum values. In a response of data, that would cost too much time. */
const named = new Set([...admin.messages, ...inRequests]);
const tooltip = tooltipsFor(all);
const types = new MessageTypes(all, methods, tooltip, named);

function valueNamesOf(enumName) {
  const { values } = all.enums.get(enumName);
  return Object.fromEntries(values.map((value) => [value.number, spelled(value)]));
}

function fieldsSource(message) {
  const rows = message.fields.map((field) => ({
    number: field.number,
    name: field.name,
    kind: field.kind,
    message: field.kind === 'message' ? field.type : undefined,
    names: field.kind === 'enum' ? valueNamesOf(field.type) : undefined,
    isNamed: (field.kind === 'enum' && named.has(message)) || undefined,
    isDecimal: field.isDecimal || undefined,
    isRepeated: field.isRepeated || undefined,
    isOptional: field.isOptional || undefined,
    isRequired: field.rules.required,
    isAlternative: field.rules.alternative,
    isNonzero: field.rules.nonzero,
    shortFor: pathIn(all.messages, message.name, field.rules.shortFor),
    oneof: field.oneof,
  }));
  return `  ${message.name}: [\n${rows.map((row) => `    ${JSON.stringify(row)},\n`).join('')}  ],\n`;
}

function signatureSource(name, { request, response }, result) {
  const isRequired = all.messages
    .get(request)
    .fields.some(({ rules }) => rules.required || rules.alternative);
  return `  ${name}(
    request${isRequired ? '' : '?'}: messages.${types.inputNameOf(request)},
    options?: GrpcCallOptions,
  ): ${result}<messages.${response}>;\n`;
}

function callsSource(method) {
  const { row } = method;
  const name = propertyOf(method.name);
  const own =
    tooltip(method, '  ', behaviourOf(name, row)) +
    signatureSource(name, method, row.isStream ? 'AsyncIterableIterator' : 'Promise');
  if (row.paging === undefined) return own;
  const comment = `Yields each page of \`${name}\`, as a loop asks for it. The timeout is per page.`;
  const pages = row.effect === 'read' ? 'AsyncIterableIterator' : 'WritePages';
  return own + tooltip({ comment }, '  ') + signatureSource(`${name}Pages`, method, pages);
}

function serviceSource(service) {
  const signatures = service.methods.map(callsSource).join('');
  return `${tooltip(service)}export interface ${service.name} {\n${signatures}}\n`;
}

function methodsSource({ name, methods }) {
  const rows = methods.map((one) => `    ${propertyOf(one.name)}: ${JSON.stringify(one.row)},\n`);
  return `  ${propertyOf(name)}: {\n${rows.join('')}  },\n`;
}

const lookalikes = messages
  .filter(({ rules }) => rules.resembles)
  .map((one) => [one.name, { name: one.rules.resembles, telltale: telltaleOf(all.messages, one) }]);

const declarationsOf = ({ enums, messages }) =>
  [...enums, ...messages].flatMap((type) => types.declarationsOf(type));

function exportsSource(used, from) {
  const line = ([name]) => `  ${all.enums.has(name) ? '' : 'type '}${name},\n`;
  return `export {\n${declarationsOf(used).map(line).join('')}} from '${from}';\n`;
}

const write = (file, source) => writeGenerated(join(packages, 'client/src', file), source);
const properties = services.map(
  (one) => `${tooltip(one, '  ')}  readonly ${propertyOf(one.name)}: ${one.name};\n`,
);
const serviceNames = services.map(({ name }) => name).join(', ');
const sources = declarationsOf({ messages, enums }).map(([, source]) => source);

write(
  'grpc/gen/messages.ts',
  `import type { ResponseBytes } from '../types.js';\n\n${sources.join('\n')}`,
);
write(
  'grpc/gen/services.ts',
  `import type { GrpcCallOptions, WritePages } from '../types.js';
import type * as messages from './messages.js';

${services.map(serviceSource).join('\n')}
/** The services of \`cashe.v1\`. */
export interface GrpcServices {\n${properties.join('')}}
`,
);
write(
  'grpc/gen/schema.ts',
  `import type { Fields, Lookalikes, Methods } from '../schema.js';

export const methods: Methods = {\n${services.map(methodsSource).join('')}};

export const fields: Fields = {\n${messages.map(fieldsSource).join('')}};

export const lookalikes: Lookalikes = ${JSON.stringify(Object.fromEntries(lookalikes))};
`,
);
write(
  'api/gen/grpc.ts',
  `export { CasheError } from '@cashe/engine/api';
export { CasheGrpcError, type GrpcErrorReason } from '../../calls/rpc/error.js';
export { connectGrpc, type GrpcClient, type GrpcOptions } from '../connect-grpc.js';
export type { GrpcCallOptions, WritePages } from '../../grpc/types.js';
export type { GrpcServices, ${serviceNames} } from '../../grpc/gen/services.js';
${exportsSource({ messages, enums }, '../../grpc/gen/messages.js')}`,
);
write(
  'api/gen/admin.ts',
  `export type { Cluster as Admin } from '../../grpc/gen/services.js';
export type { GrpcCallOptions as AdminCallOptions } from '../../grpc/types.js';
export { RpcError } from '../../calls/rpc/error.js';
export { type AdminConnection, connectAdmin, type EncodedBackup } from '../connect-admin.js';
${exportsSource(admin, '../../grpc/gen/messages.js')}`,
);

// The handlers lie below the client, so they get their own types of the messages that they build.
const handled = [
  ...all.services
    .get('KV')
    .methods.filter(isPublic)
    .map(({ response }) => response),
  'IncrementRequest',
].map((name) => ({ request: name, response: name }));
const bare = new MessageTypes(all, methods, () => '', named);
const handledSources = Object.values(typesOfMethods(all, handled))
  .flat()
  .flatMap((type) => bare.declarationsOf(type).map(([, source]) => source));
writeGenerated(
  join(packages, 'core/engine/src/handlers/gen/messages.ts'),
  `type ResponseBytes = Uint8Array;\n\n${handledSources.join('\n')}`,
);

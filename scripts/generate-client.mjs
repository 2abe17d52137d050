// Generates the client's services from the protos: their types, and the tables by which it checks,
// encodes and retries their calls. Run by gen.sh.
//
//   node scripts/generate-client.mjs DESCRIPTOR_SET.json CLIENT_SOURCE_DIRECTORY
import { join } from 'node:path';
import {
  doc,
  KEYED_WRITES,
  readProtoTypes,
  typesOfMethods,
  writeGenerated,
} from './proto-types.mjs';

const [descriptorFile, sourceDirectory] = process.argv.slice(2);
const all = readProtoTypes(descriptorFile);

/** Only Session streams its requests, and it is the engine under the other calls. */
function methodsOf({ name: service, methods }) {
  const own = methods.filter(({ name }) => `${service}.${name}` !== 'KV.Session');
  const streamed = own.find(({ clientStreaming }) => clientStreaming);
  if (streamed) throw new Error(`${service}.${streamed.name}: client streams are not supported`);
  return own;
}

const services = [...all.services.values()]
  .filter(({ file }) => file.startsWith('cashe/v1/'))
  .map((service) => ({ ...service, methods: methodsOf(service) }));
const methods = services.flatMap((service) => service.methods);
const { messages, enums } = typesOfMethods(all, methods);
const admin = typesOfMethods(all, all.services.get('Cluster').methods);
const requests = methods.map(({ request }) => ({ request, response: request }));
/** These messages name their enum values. In a response of data, that would cost too much time. */
const named = new Set([...admin.messages, ...typesOfMethods(all, requests).messages]);

const scalars = {
  ...{ string: 'string', bytes: 'Uint8Array', bool: 'boolean', double: 'number' },
  ...{ uint32: 'number', int32: 'number', sint32: 'number' },
  ...{ uint64: 'number', int64: 'number', sint64: 'number' },
};

/** `KV` becomes `kv`, and `SortedSets` becomes `sortedSets`. */
const propertyOf = (name) => name.replace(/^[A-Z]+$|^./, (start) => start.toLowerCase());

function tsTypeOf({ type, kind, isDecimal, protoName }) {
  if (!type && !scalars[kind]) throw new Error(`${protoName}: ${kind} is not supported`);
  return type ?? (isDecimal ? 'string' : scalars[kind]);
}

/** An enum's names by number, spelled as in the configuration: `volatile-lru`. */
function valueNamesOf(enumName) {
  const spelled = ({ name, number }) => [number, name.toLowerCase().replaceAll('_', '-')];
  return Object.fromEntries(all.enums.get(enumName).values.map(spelled));
}

function enumSource({ name, values, comment }) {
  const members = values.map((value) => `${doc(value, '  ')}  ${value.name}: ${value.number},\n`);
  const names = Object.values(valueNamesOf(name)).map((one) => `'${one}'`);
  return `${doc({ comment })}export const ${name} = {\n${members.join('')}} as const;
export type ${name} = (typeof ${name})[keyof typeof ${name}];
export type ${name}Name = ${names.join(' | ')};\n`;
}

/** The property that has the name of an enum field's value. */
function nameSource(field, message) {
  if (field.kind !== 'enum' || !named.has(message)) return '';
  const name = `${field.name}Name`;
  if (field.isRepeated || message.fields.some((other) => other.name === name)) {
    throw new Error(`${name} cannot be added for the enum field ${field.name}`);
  }
  const comment = `The name of \`${field.name}\`. It is not enumerable, so copies and JSON lack it.`;
  return `${doc({ comment }, '  ')}  readonly ${name}?: ${field.type}Name | undefined;\n`;
}

function messageSource(message) {
  const { name, fields, comment } = message;
  const plain = fields
    .filter((field) => !field.oneof)
    .map((field) => {
      const type = `${tsTypeOf(field)}${field.isRepeated ? '[]' : ''}`;
      const mark = field.isDeclaredOptional ? '?' : '';
      const declared = `${mark}: ${type}${field.isOptional ? ' | undefined' : ''}`;
      return `${doc(field, '  ')}  ${field.name}${declared};\n${nameSource(field, message)}`;
    });
  const oneofs = [...new Set(fields.flatMap((field) => field.oneof ?? []))].map((oneof) => {
    const cases = fields
      .filter((field) => field.oneof === oneof)
      .map((field) => `    | { $case: '${field.name}'; value: ${tsTypeOf(field)} }\n`);
    return `  ${oneof}:\n${cases.join('')}    | undefined;\n`;
  });
  return `${doc({ comment })}export interface ${name} {\n${[...plain, ...oneofs].join('')}}\n`;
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
    oneof: field.oneof,
  }));
  return `  ${message.name}: [\n${rows.map((row) => `    ${JSON.stringify(row)},\n`).join('')}  ],\n`;
}

function effectOf(service, { options }) {
  if (options?.idempotencyLevel === 'NO_SIDE_EFFECTS') return 'read';
  if (options?.idempotencyLevel === 'IDEMPOTENT') return 'idempotent';
  return service.comment.replace(/\s+/g, ' ').includes(KEYED_WRITES) ? 'keyed' : 'write';
}

/** The field in which a response points to the next page, if the RPC has pages. */
function pagingOf({ response }) {
  const names = all.messages.get(response).fields.map(({ name }) => name);
  return ['nextPageToken', 'cursor', 'next'].find((name) => names.includes(name));
}

function signatureSource(name, method, result) {
  return `${doc(method, '  ')}  ${name}(
    request?: GrpcRequest<messages.${method.request}>,
    options?: GrpcCallOptions,
  ): ${result}<messages.${method.response}>;\n`;
}

function serviceSource(service) {
  const signatures = service.methods.map((method) => {
    const [name, iterator] = [propertyOf(method.name), 'AsyncIterableIterator'];
    if (!pagingOf(method)) {
      return signatureSource(name, method, method.serverStreaming ? iterator : 'Promise');
    }
    const first = `${method.comment}\n\nThis returns one page. \`${name}Pages\` returns all of them.`;
    const rest = `Calls \`${name}\` for each page, up to the last one. The timeout is per page.`;
    return (
      signatureSource(name, { ...method, comment: first }, 'Promise') +
      signatureSource(`${name}Pages`, { ...method, comment: rest }, iterator)
    );
  });
  return `${doc(service)}export interface ${service.name} {\n${signatures.join('')}}\n`;
}

function methodsSource(service) {
  const rows = service.methods.map((method) => {
    const row = {
      path: `/cashe.v1.${service.name}/${method.name}`,
      request: method.request,
      response: method.response,
      effect: effectOf(service, method),
      isStream: method.serverStreaming || undefined,
      paging: pagingOf(method),
    };
    return `    ${propertyOf(method.name)}: ${JSON.stringify(row)},\n`;
  });
  return `  ${propertyOf(service.name)}: {\n${rows.join('')}  },\n`;
}

function exportsSource(types, from) {
  const names = [
    ...types.enums.flatMap(({ name }) => [name, `type ${name}Name`]),
    ...types.messages.map(({ name }) => `type ${name}`),
  ];
  return `export {\n${names.map((name) => `  ${name},\n`).join('')}} from '${from}';\n`;
}

const write = (file, source) => writeGenerated(join(sourceDirectory, file), source);
const properties = services.map(
  (service) => `${doc(service, '  ')}  readonly ${propertyOf(service.name)}: ${service.name};\n`,
);

write(
  'grpc/gen/messages.ts',
  [...enums.map(enumSource), ...messages.map(messageSource)].join('\n'),
);
write(
  'grpc/gen/services.ts',
  `import type { GrpcCallOptions, GrpcRequest } from '../types.js';
import type * as messages from './messages.js';

${services.map(serviceSource).join('\n')}
/** The services of \`cashe.v1\`. */
export interface GrpcServices {\n${properties.join('')}}
`,
);
write(
  'grpc/gen/schema.ts',
  `import type { Fields, Methods } from '../schema.js';

export const methods: Methods = {\n${services.map(methodsSource).join('')}};

export const fields: Fields = {\n${messages.map(fieldsSource).join('')}};
`,
);
write(
  'grpc/gen/index.ts',
  `export { CasheError } from '../../core/error.js';
export { CasheGrpcError } from '../../rpc/error.js';
export { connectGrpc, type GrpcClient, type GrpcOptions } from '../connect-grpc.js';
export type { GrpcCallOptions, GrpcRequest } from '../types.js';
export type { GrpcServices, ${services.map(({ name }) => name).join(', ')} } from './services.js';
${exportsSource({ messages, enums }, './messages.js')}`,
);
write(
  'admin/gen/index.ts',
  `export type { Cluster as Admin } from '../../grpc/gen/services.js';
export type { GrpcCallOptions as AdminCallOptions, GrpcRequest as Input } from '../../grpc/types.js';
export { RpcError } from '../../rpc/error.js';
export { type AdminConnection, connectAdmin, type EncodedBackup } from '../connect-admin.js';
${exportsSource(admin, '../../grpc/gen/messages.js')}`,
);

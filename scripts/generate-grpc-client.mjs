// Generates the services of `@cashe/client/grpc`: their types, and a table that joins each RPC to
// ts-proto's output. Run by gen.sh.
//
//   node scripts/generate-grpc-client.mjs DESCRIPTOR_SET.json OUTPUT_DIRECTORY
import { join } from 'node:path';
import {
  doc,
  KEYED_WRITES,
  readProtoTypes,
  typesOfMethods,
  writeGenerated,
} from './proto-types.mjs';

const [descriptorFile, outputDirectory] = process.argv.slice(2);
const all = readProtoTypes(descriptorFile);

/** Only Session streams its requests, and the SDK is its client. */
function methodsOf({ name: service, methods }) {
  const own = methods.filter(({ name }) => `${service}.${name}` !== 'KV.Session');
  const streamed = own.find(({ clientStreaming }) => clientStreaming);
  if (streamed) throw new Error(`${service}.${streamed.name}: client streams are not supported`);
  return own;
}

const services = [...all.services.values()]
  .filter(({ file }) => file.startsWith('cashe/v1/'))
  .map((service) => ({ ...service, methods: methodsOf(service) }));

/** `KV` becomes `kv`, and `SortedSets` becomes `sortedSets`. */
const propertyOf = (name) => name.replace(/^[A-Z]+$|^./, (start) => start.toLowerCase());
const exportOf = ({ name, file }, suffix = '') =>
  `${file === 'cashe/v1/data.proto' ? 'data' : 'main'}.${name}${suffix}`;
const messageOf = (name) => exportOf(all.messages.get(name));

function effectOf(service, { options }) {
  if (options?.idempotencyLevel === 'NO_SIDE_EFFECTS') return 'read';
  if (options?.idempotencyLevel === 'IDEMPOTENT') return 'idempotent';
  return service.comment.replace(/\s+/g, ' ').includes(KEYED_WRITES) ? 'keyed' : 'write';
}

function interfaceSource(service) {
  const signatures = service.methods.map(
    (method) => `${doc(method, '  ')}  ${propertyOf(method.name)}(
    request?: GrpcRequest<${messageOf(method.request)}>,
    options?: GrpcCallOptions,
  ): ${method.serverStreaming ? 'AsyncIterableIterator' : 'Promise'}<${messageOf(method.response)}>;
`,
  );
  return `${doc(service)}export interface ${service.name} {\n${signatures.join('')}}\n`;
}

function tableSource(service) {
  const rows = service.methods.map(
    (method) => `    ${propertyOf(method.name)}: {
      definition: ${exportOf(service, 'Service')}.${propertyOf(method.name)},
      request: ${messageOf(method.request)},
      requestName: '${method.request}',
      effect: '${effectOf(service, method)}',
    },\n`,
  );
  return `  ${propertyOf(service.name)}: {\n${rows.join('')}  },\n`;
}

function fieldsSource({ name: message, fields }) {
  const rows = fields.map(({ name, kind, type, isDecimal, isRepeated, oneof }) => {
    const values = all.enums.get(type)?.values.map((value) => [value.name, value.number]);
    const row = {
      name,
      kind: isDecimal ? 'decimal' : kind,
      type,
      values: values && Object.fromEntries(values),
      isRepeated: isRepeated || undefined,
      oneof,
    };
    return `    ${JSON.stringify(row)},\n`;
  });
  return `  ${message}: [\n${rows.join('')}  ],\n`;
}

const requests = services
  .flatMap(({ methods }) => methods)
  .map(({ request }) => ({ request, response: request }));
const imports = (keyword) => `import ${keyword}* as main from '@cashe/proto';
import ${keyword}* as data from '@cashe/proto/data';`;
const properties = services.map(
  (service) => `${doc(service, '  ')}  readonly ${propertyOf(service.name)}: ${service.name};\n`,
);
const write = (file, source) => writeGenerated(join(outputDirectory, file), source);

write(
  'services.ts',
  `${imports('type ')}
import type { GrpcCallOptions, GrpcRequest } from '../types.js';

${services.map(interfaceSource).join('\n')}
/** The services of \`cashe.v1\`. */
export interface GrpcServices {\n${properties.join('')}}
`,
);
write(
  'methods.ts',
  `${imports('')}
import type { Fields, Methods } from '../schema.js';

export const methods: Methods = {\n${services.map(tableSource).join('')}};

export const fields: Fields = {
${typesOfMethods(all, requests).messages.map(fieldsSource).join('')}};
`,
);
write(
  'index.ts',
  `export { CasheError } from '../../core/error.js';
export { connectGrpc, type GrpcClient } from '../connect-grpc.js';
export { CasheGrpcError } from '../error.js';
export type { GrpcCallOptions, GrpcOptions, GrpcRequest } from '../types.js';
export type { GrpcServices, ${services.map(({ name }) => name).join(', ')} } from './services.js';
`,
);

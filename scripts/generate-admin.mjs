// Generates the SDK's admin client from the Cluster service. Run by gen.sh.
//
//   node scripts/generate-admin.mjs DESCRIPTOR_SET.json OUTPUT_DIRECTORY
import { join } from 'node:path';
import { addedAdminMethods, omittableSource, withRelaxedTypes } from './added-fields.mjs';
import { doc, readProtoTypes, typesOfMethods, writeGenerated } from './proto-types.mjs';

const [descriptorFile, outputDirectory] = process.argv.slice(2);
const all = readProtoTypes(descriptorFile);
const { methods } = all.services.get('Cluster');
const { messages, enums } = typesOfMethods(all, methods);

/** The TypeScript type of each protobuf type. */
const scalars = {
  string: 'string',
  bytes: 'Uint8Array',
  bool: 'boolean',
  uint32: 'number',
  uint64: 'number',
};

const lowerFirst = (name) => name[0].toLowerCase() + name.slice(1);

function tsTypeOf({ type, kind, protoName }) {
  if (!type && !scalars[kind]) throw new Error(`${protoName}: ${kind} is not supported`);
  return type ?? scalars[kind];
}

/** An enum's names by number, spelled as in the configuration: `volatile-lru`. */
function valueNamesOf(enumName) {
  const { values } = enums.find(({ name }) => name === enumName);
  const spelled = (name) => name.toLowerCase().replaceAll('_', '-');
  return Object.fromEntries(values.map(({ name, number }) => [number, spelled(name)]));
}

/** The property that has the name of an enum field's value. */
function nameSource(field, fields) {
  if (field.kind !== 'enum') return '';
  const name = `${field.name}Name`;
  if (field.isRepeated || fields.some((other) => other.name === name)) {
    throw new Error(`${name} cannot be added for the enum field ${field.name}`);
  }
  const comment = `The name of \`${field.name}\`. It is not enumerable, so copies and JSON lack it.`;
  return `${doc({ comment }, '  ')}  readonly ${name}?: ${field.type}Name | undefined;\n`;
}

function enumSource({ name, values, comment }) {
  const members = values.map((value) => `${doc(value, '  ')}  ${value.name}: ${value.number},\n`);
  const names = Object.values(valueNamesOf(name)).map((one) => `'${one}'`);
  return `${doc({ comment })}export const ${name} = {\n${members.join('')}} as const;
export type ${name} = (typeof ${name})[keyof typeof ${name}];
export type ${name}Name = ${names.join(' | ')};\n`;
}

function interfaceSource({ name, fields, comment }) {
  const plain = fields
    .filter((field) => !field.oneof)
    .map((field) => {
      const type = `${tsTypeOf(field)}${field.isRepeated ? '[]' : ''}`;
      const mark = field.isDeclaredOptional ? '?' : '';
      const declared = `${mark}: ${type}${field.isOptional ? ' | undefined' : ''}`;
      return `${doc(field, '  ')}  ${field.name}${declared};\n${nameSource(field, fields)}`;
    });
  const oneofs = [...new Set(fields.flatMap((field) => field.oneof ?? []))].map((oneof) => {
    const cases = fields
      .filter((field) => field.oneof === oneof)
      .map((field) => `    | { $case: '${field.name}'; value: ${tsTypeOf(field)} }\n`);
    return `  ${oneof}:\n${cases.join('')}    | undefined;\n`;
  });
  const body = [...plain, ...oneofs].join('');
  return `${doc({ comment })}export interface ${name} {\n${body}}\n`;
}

function schemaSource({ name, fields }) {
  const rows = fields.map((field) => {
    const row = {
      number: field.number,
      name: field.name,
      kind: field.kind,
      message: field.kind === 'message' ? field.type : undefined,
      names: field.kind === 'enum' ? valueNamesOf(field.type) : undefined,
      isRepeated: field.isRepeated || undefined,
      isOptional: field.isOptional || undefined,
      oneof: field.oneof,
    };
    return `    ${JSON.stringify(row)},\n`;
  });
  return `  ${name}: [\n${rows.join('')}  ],\n`;
}

/**
 * The name of an RPC decides whether it may be sent twice. An unfamiliar name counts as a write,
 * which is resent only if the first attempt is known to have had no effect.
 */
function effectOf({ name, serverStreaming }) {
  if (serverStreaming && /^Watch[A-Z]/.test(name)) return 'watch';
  return /^((Get|List)[A-Z].*|Status|Backup)$/.test(name) ? 'read' : 'write';
}

function signatureSource(method) {
  const result = method.serverStreaming ? 'AsyncIterableIterator' : 'Promise';
  return `${doc(method, '  ')}  ${lowerFirst(method.name)}(
    request?: Input<messages.${method.request}>,
    options?: AdminCallOptions,
  ): ${result}<messages.${method.response}>;\n`;
}

function implementationSource(method) {
  const call = method.serverStreaming ? 'stream' : 'unary';
  return `    ${lowerFirst(method.name)}: ${call}('${method.name}'),\n`;
}

function methodSchemaSource(method) {
  const row = {
    path: `/cashe.v1.Cluster/${method.name}`,
    request: method.request,
    response: method.response,
    effect: effectOf(method),
  };
  return `  ${method.name}: ${JSON.stringify(row)},\n`;
}

const write = (file, source) => writeGenerated(join(outputDirectory, file), source);

for (const method of methods) {
  if (method.clientStreaming) throw new Error(`${method.name}: client streams are not supported`);
}

const declarations = [...enums.map(enumSource), ...messages.map(interfaceSource)];
write('messages.ts', withRelaxedTypes(declarations.join('\n')));

write(
  'schema.ts',
  `import type { MessageSchemas, MethodSchema } from '../types.js';

export const messageSchemas: MessageSchemas = {\n${messages.map(schemaSource).join('')}};

export const methodSchemas: Readonly<Record<string, MethodSchema>> = {
${methods.map(methodSchemaSource).join('')}};\n`,
);

const addedMethods = methods.filter(({ name }) => addedAdminMethods.includes(lowerFirst(name)));
const firstMethods = methods.filter((method) => !addedMethods.includes(method));
write(
  'admin.ts',
  `import type { AdminCallOptions, AdminInvoker, Input } from '../types.js';
import type * as messages from './messages.js';

/** The methods of the Cluster service. They fail with a CasheError. */
export interface Admin extends Omittable<AddedMethods> {
${firstMethods.map(signatureSource).join('')}}

interface AddedMethods {\n${addedMethods.map(signatureSource).join('')}}
${omittableSource}
/** Each call gets its invoker from \`load\`, so nothing else is imported before the first call. */
export function createAdmin(load: () => Promise<AdminInvoker>): Admin {
  const unary = <T>(method: string) =>
    async (request?: unknown, options?: AdminCallOptions): Promise<T> =>
      (await (await load()).unary(method, request, options)) as T;
  const stream = <T>(method: string) =>
    async function* (request?: unknown, options?: AdminCallOptions): AsyncGenerator<T> {
      yield* (await load()).stream(method, request, options) as AsyncIterable<T>;
    };
  return {\n${methods.map(implementationSource).join('')}  };
}\n`,
);

const types = [...enums.map(({ name }) => `${name}Name`), ...messages.map(({ name }) => name)];
const exported = [...enums.map(({ name }) => name), ...types.map((name) => `type ${name}`)];
write(
  'index.ts',
  `export { type AdminConnection, connectAdmin, type EncodedBackup } from '../connect-admin.js';
export { RpcError } from '../rpc-error.js';
export type { AdminCallOptions, Input } from '../types.js';
export type { Admin } from './admin.js';
export {\n${exported.map((name) => `  ${name},\n`).join('')}} from './messages.js';\n`,
);

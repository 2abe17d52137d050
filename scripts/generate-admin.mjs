// Generates the SDK's admin client from the Cluster service. Run by gen.sh.
//
//   node scripts/generate-admin.mjs DESCRIPTOR_SET.json OUTPUT_DIRECTORY
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const [descriptorFile, outputDirectory] = process.argv.slice(2);
const files = JSON.parse(readFileSync(descriptorFile, 'utf8')).file.filter(
  (file) => file.package === 'cashe.v1',
);

/** By protobuf type: the kind in the runtime schema, and the TypeScript type. */
const scalars = {
  TYPE_STRING: ['string', 'string'],
  TYPE_BYTES: ['bytes', 'Uint8Array'],
  TYPE_BOOL: ['bool', 'boolean'],
  TYPE_UINT32: ['uint32', 'number'],
  TYPE_UINT64: ['uint64', 'number'],
};

const camelCase = (name) => name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());
const lowerFirst = (name) => name[0].toLowerCase() + name.slice(1);
const shortName = (typeName) => typeName.replace('.cashe.v1.', '');

/** Copies descriptors and adds their comments. `path` is the list's place in the file descriptor. */
function documented(file, list = [], path = []) {
  return list.map((descriptor, index) => {
    const own = [...path, index];
    const location = file.sourceCodeInfo?.location.find((one) => `${one.path}` === `${own}`);
    const comment = (location?.leadingComments ?? '').trim().replaceAll('*/', '*\\/');
    return { ...descriptor, file, path: own, comment };
  });
}

const children = (parent, list, number) =>
  documented(parent.file, parent[list], [...parent.path, number]);
const topLevel = (list, number) => files.flatMap((file) => documented(file, file[list], [number]));
const byName = (list) => new Map(list.map((one) => [one.name, one]));
const allMessages = byName(topLevel('messageType', 4));
const allEnums = byName(topLevel('enumType', 5));
const methods = children(byName(topLevel('service', 6)).get('Cluster'), 'method', 2);

const messages = new Map();
const enums = new Map();

/** Collects a type and all types that it refers to. */
function collect(typeName) {
  const name = shortName(typeName);
  if (messages.has(name)) return;
  if (allEnums.has(name)) {
    enums.set(name, children(allEnums.get(name), 'value', 2));
    return;
  }
  if (!allMessages.has(name)) throw new Error(`${typeName}: only top-level types are supported`);
  const fields = children(allMessages.get(name), 'field', 2).map((one) => fieldOf(name, one));
  messages.set(name, fields);
  for (const field of fields) if (field.typeName) collect(field.typeName);
}

function fieldOf(messageName, field) {
  const reference = field.typeName && shortName(field.typeName);
  const referenceKind = field.type === 'TYPE_ENUM' ? 'enum' : 'message';
  const [kind, tsType] = reference ? [referenceKind, reference] : (scalars[field.type] ?? []);
  if (!kind) throw new Error(`${messageName}.${field.name}: ${field.type} is not supported`);
  const isRepeated = field.label === 'LABEL_REPEATED';
  const isInOneof = field.oneofIndex !== undefined && !field.proto3Optional;
  const oneof = isInOneof && allMessages.get(messageName).oneofDecl[field.oneofIndex].name;
  return {
    ...field,
    name: camelCase(field.name),
    kind,
    tsType,
    isRepeated,
    isOptional: !isRepeated && (field.proto3Optional === true || kind === 'message'),
    oneof: oneof ? camelCase(oneof) : undefined,
  };
}

function doc({ comment }, indent = '') {
  if (comment === '') return '';
  const lines = comment.split('\n').map((line) => line.trim());
  if (lines.length === 1) return `${indent}/** ${lines[0]} */\n`;
  return `${indent}/**\n${lines.map((line) => `${indent} * ${line}\n`).join('')}${indent} */\n`;
}

function enumSource([name, values]) {
  const prefix = `${name.replace(/(?<=.)[A-Z]/g, '_$&').toUpperCase()}_`;
  const members = values.map(
    (value) => `${doc(value, '  ')}  ${value.name.replace(prefix, '')}: ${value.number ?? 0},\n`,
  );
  return `${doc(allEnums.get(name))}export const ${name} = {\n${members.join('')}} as const;
export type ${name} = (typeof ${name})[keyof typeof ${name}];\n`;
}

function interfaceSource([name, fields]) {
  const plain = fields
    .filter((field) => !field.oneof)
    .map((field) => {
      const type = `${field.tsType}${field.isRepeated ? '[]' : ''}`;
      const mark = field.proto3Optional ? '?' : '';
      const declared = `${mark}: ${type}${field.isOptional ? ' | undefined' : ''}`;
      return `${doc(field, '  ')}  ${field.name}${declared};\n`;
    });
  const oneofs = [...new Set(fields.flatMap((field) => field.oneof ?? []))].map((oneof) => {
    const cases = fields
      .filter((field) => field.oneof === oneof)
      .map((field) => `    | { $case: '${field.name}'; value: ${field.tsType} }\n`);
    return `  ${oneof}:\n${cases.join('')}    | undefined;\n`;
  });
  const body = [...plain, ...oneofs].join('');
  return `${doc(allMessages.get(name))}export interface ${name} {\n${body}}\n`;
}

function schemaSource([name, fields]) {
  const rows = fields.map((field) => {
    const row = {
      number: field.number,
      name: field.name,
      kind: field.kind,
      message: field.kind === 'message' ? field.tsType : undefined,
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
    request?: Input<messages.${shortName(method.inputType)}>,
    options?: AdminCallOptions,
  ): ${result}<messages.${shortName(method.outputType)}>;\n`;
}

function implementationSource(method) {
  const call = method.serverStreaming ? 'stream' : 'unary';
  return `    ${lowerFirst(method.name)}: ${call}('${method.name}'),\n`;
}

function methodSchemaSource(method) {
  const row = {
    path: `/cashe.v1.Cluster/${method.name}`,
    request: shortName(method.inputType),
    response: shortName(method.outputType),
    effect: effectOf(method),
  };
  return `  ${method.name}: ${JSON.stringify(row)},\n`;
}

function write(file, source) {
  writeFileSync(
    join(outputDirectory, file),
    `// Code generated by gen.sh. DO NOT EDIT.\n\n${source}`,
  );
}

for (const method of methods) {
  if (method.clientStreaming) throw new Error(`${method.name}: client streams are not supported`);
  collect(method.inputType);
  collect(method.outputType);
}
mkdirSync(outputDirectory, { recursive: true });

write(
  'messages.ts',
  [...[...enums].map(enumSource), ...[...messages].map(interfaceSource)].join('\n'),
);

write(
  'schema.ts',
  `import type { MessageSchemas, MethodSchema } from '../types.js';

export const messageSchemas: MessageSchemas = {\n${[...messages].map(schemaSource).join('')}};

export const methodSchemas: Readonly<Record<string, MethodSchema>> = {
${methods.map(methodSchemaSource).join('')}};\n`,
);

write(
  'admin.ts',
  `import type { AdminCallOptions, AdminInvoker, Input } from '../types.js';
import type * as messages from './messages.js';

/** The methods of the Cluster service. They fail with a CasheError. */
export interface Admin {\n${methods.map(signatureSource).join('')}}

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

const exported = [...enums.keys(), ...[...messages.keys()].map((name) => `type ${name}`)];
write(
  'index.ts',
  `export { type AdminConnection, connectAdmin } from '../connect-admin.js';
export { RpcError } from '../rpc-error.js';
export type { AdminCallOptions, Input } from '../types.js';
export type { Admin } from './admin.js';
export {\n${exported.map((name) => `  ${name},\n`).join('')}} from './messages.js';\n`,
);

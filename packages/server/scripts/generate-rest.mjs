// Generates the table from which REST derives the JSON of the Cluster service. Run by gen.sh.
//
//   node packages/server/scripts/generate-rest.mjs DESCRIPTOR_SET.json OUTPUT_DIRECTORY
import { join } from 'node:path';
import { camelCase } from '../../../scripts/generators/proto-markers.mjs';
import {
  readProtoTypes,
  typesOfMethods,
  writeGenerated,
} from '../../../scripts/generators/proto-types.mjs';

const [descriptorFile, outputDirectory] = process.argv.slice(2);
const all = readProtoTypes(descriptorFile);
const methods = all.services.get('Cluster').methods.filter((method) => !method.serverStreaming);
const { messages, enums } = typesOfMethods(all, methods);

/** An enum's zero value is `none` in JSON. */
const jsonNameOf = ({ name, number }) => (number === 0 ? 'none' : camelCase(name.toLowerCase()));
const jsonNames = new Map(
  enums.flatMap(({ values }) => values.map((value) => [value.protoName, jsonNameOf(value)])),
);

function descriptionOf({ comment }) {
  const inJson = (word) => (jsonNames.has(word) ? `\`${jsonNames.get(word)}\`` : word);
  return comment.replace(/\s+/g, ' ').replace(/\w+/g, inJson) || undefined;
}

function fieldSource(field) {
  if (field.oneof) throw new Error(`${field.protoName}: REST does not support oneof`);
  const row = {
    name: field.name,
    jsonName: field.protoName,
    kind: field.kind,
    type: field.type,
    isRepeated: field.isRepeated || undefined,
    isOptional: field.isOptional || undefined,
    description: descriptionOf(field),
  };
  return `    ${JSON.stringify(row)},\n`;
}

function enumSource({ name, values }) {
  const rows = values.map((value) => [jsonNameOf(value), value.number]);
  return `  ${name}: ${JSON.stringify(Object.fromEntries(rows))},\n`;
}

const messageSource = ({ name, fields }) =>
  `  ${name}: [\n${fields.map(fieldSource).join('')}  ],\n`;

writeGenerated(
  join(outputDirectory, 'cluster-fields.ts'),
  `import type * as proto from '@cashe/proto';

export interface Messages {
${messages.map(({ name }) => `  ${name}: proto.${name};\n`).join('')}}

type EnumName = ${enums.map(({ name }) => `'${name}'`).join(' | ')};

export type Field = {
  readonly name: string;
  readonly jsonName: string;
  readonly isRepeated?: true;
  readonly isOptional?: true;
  readonly description?: string;
} & (
  | { readonly kind: 'string' | 'bytes' | 'bool' | 'uint32' | 'uint64' }
  | { readonly kind: 'enum'; readonly type: EnumName }
  | { readonly kind: 'message'; readonly type: keyof Messages }
);

export const enumValues: Readonly<Record<EnumName, Readonly<Record<string, number>>>> = {
${enums.map(enumSource).join('')}};

export const messageFields: Readonly<Record<keyof Messages, readonly Field[]>> = {
${messages.map(messageSource).join('')}};
`,
);

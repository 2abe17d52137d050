// Generates the sources of @cashe/proto with ts-proto. Run by gen.sh.
//
//   node packages/proto/scripts/generate-proto.mjs DESCRIPTOR_SET.binpb OUTPUT_DIRECTORY
//
// ts-proto writes one module per .proto file, and a module with a service imports grpc-js. This
// script therefore rearranges the descriptors first, as if the services had files of their own.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import {
  CodeGeneratorRequestSchema,
  CodeGeneratorResponseSchema,
  FileDescriptorProtoSchema,
  FileDescriptorSetSchema,
} from '@bufbuild/protobuf/wkt';
import { stripMarkers } from '../../../scripts/generators/proto-markers.mjs';

const options = [
  'env=both',
  'esModuleInterop=true',
  'importSuffix=.js',
  'outputServices=grpc-js',
  'outputJsonMethods=true',
  'annotateFilesWithVersion=false',
  'exportCommonSymbols=false',
  'forceLong=number',
  'useJsTypeOverride=true',
  'oneof=unions-value',
  'useOptionals=none',
  'useExactTypes=false',
  'useDate=false',
  'unrecognizedEnum=false',
  'enumsAsLiterals=true',
  'removeEnumPrefix=true',
];

/** A file's lists of declarations, with the field numbers by which comments refer to them. */
const lists = { messageType: 4, enumType: 5, service: 6 };

const [descriptorFile, outputDirectory] = process.argv.slice(2);

function readDescriptors(withoutFolder = 'google/') {
  const bytes = readFileSync(descriptorFile);
  const set = fromBinary(FileDescriptorSetSchema, bytes, { readUnknownFields: false });
  set.file = set.file.filter(({ name }) => !name.startsWith(withoutFolder));
  stripMarkers(set.file);
  return set;
}

const namedMessages = (file) =>
  file.messageType.map((message) => [`.${file.package}.${message.name}`, message]);

/** The full names of these messages and of all types that they refer to. */
function typesUsedBy(roots, files) {
  const messages = new Map(files.flatMap(namedMessages));
  const used = new Set(roots);
  for (const name of used) {
    for (const { typeName } of messages.get(name)?.field ?? []) used.add(typeName);
  }
  return used;
}

/** Distributes a file's declarations, with their comments, over the files that `suffixOf` names. */
function split(file, suffixOf) {
  const parts = new Map();
  const locations = file.sourceCodeInfo.location;
  for (const [list, number] of Object.entries(lists)) {
    for (const [index, declaration] of file[list].entries()) {
      const suffix = suffixOf(list, `.${file.package}.${declaration.name}`);
      const name = file.name.replace(/\.proto$/, `${suffix}.proto`);
      if (!parts.has(name)) {
        const init = { name, package: file.package, syntax: file.syntax, sourceCodeInfo: {} };
        parts.set(name, create(FileDescriptorProtoSchema, init));
      }
      const part = parts.get(name);
      const newIndex = part[list].push(declaration) - 1;
      for (const location of locations) {
        const [first, second, ...rest] = location.path;
        if (first !== number || second !== index) continue;
        part.sourceCodeInfo.location.push({ ...location, path: [number, newIndex, ...rest] });
      }
    }
  }
  return [...parts.values()];
}

/** Also separates the few public types that the log contains, so that the store loads only these. */
function rearrange(files) {
  const log = files.find(({ name }) => name === 'cashe/raft/v1/log.proto');
  const roots = namedMessages(log).map(([name]) => name);
  const logged = typesUsedBy(roots, files);
  return files.flatMap((file) =>
    split(file, (list, name) => {
      if (list === 'service') return '_grpc';
      return file !== log && logged.has(name) ? '_log' : '';
    }),
  );
}

function runTsProto(protoFile) {
  const request = create(CodeGeneratorRequestSchema, {
    protoFile,
    fileToGenerate: protoFile.map(({ name }) => name),
    parameter: options.join(','),
  });
  const plugin = createRequire(import.meta.url).resolve('ts-proto/protoc-gen-ts_proto');
  const input = toBinary(CodeGeneratorRequestSchema, request);
  const output = execFileSync(process.execPath, [plugin], { input, maxBuffer: 2 ** 28 });
  const { error, file } = fromBinary(CodeGeneratorResponseSchema, output);
  if (error !== '') throw new Error(error);
  return file.sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Two modules that declare the same name make the entry points ambiguous, which tsc reports. */
function entryPointSource(modules, folder = '.') {
  return modules
    .map(({ name }) => `export * from '${folder}/${name.replace(/ts$/, 'js')}';\n`)
    .join('');
}

function base64Source(schema, message) {
  const base64 = Buffer.from(toBinary(schema, message)).toString('base64');
  const lines = base64.match(/.{1,94}/g).map((line) => `  '${line}',\n`);
  return `[\n${lines.join('')}].join('')`;
}

function descriptorSource() {
  const set = readDescriptors();
  for (const file of set.file) file.sourceCodeInfo = undefined;
  return `/** The FileDescriptorSet of every service, base64. */
export const descriptorSetBase64: string = ${base64Source(FileDescriptorSetSchema, set)};\n`;
}

/** What a file, service or message declares, at any depth. An enum's values are its siblings. */
function symbolsIn(parent, scope) {
  const { service = [], method = [], field = [], oneofDecl = [], enumType = [] } = parent;
  const messages = parent.messageType ?? parent.nestedType ?? [];
  const values = enumType.flatMap(({ value }) => value);
  return [service, method, messages, field, oneofDecl, enumType, values].flat().flatMap((one) => {
    const name = `${scope}.${one.name}`;
    return [{ name, isMessage: messages.includes(one) }, ...symbolsIn(one, name)];
  });
}

function reflectionSource() {
  const files = readDescriptors('cashe/raft/').file;
  for (const { sourceCodeInfo: info } of files) {
    info.location = info.location.filter(({ leadingComments }) => leadingComments !== '');
  }
  const sources = files.map((file) => {
    const symbols = symbolsIn(file, file.package);
    const names = (list) => JSON.stringify(list.map(({ name }) => name));
    return `{
  name: '${file.name}',
  imports: ${JSON.stringify(file.dependency)},
  services: ${JSON.stringify(file.service.map(({ name }) => `${file.package}.${name}`))},
  messages: ${names(symbols.filter(({ isMessage }) => isMessage))},
  otherSymbols: ${names(symbols.filter(({ isMessage }) => !isMessage))},
  base64: ${base64Source(FileDescriptorProtoSchema, file)},
}`;
  });
  return `export interface PublicFile {
  readonly name: string;
  readonly imports: readonly string[];
  readonly services: readonly string[];
  readonly messages: readonly string[];
  readonly otherSymbols: readonly string[];
  /** The FileDescriptorProto, with its comments. */
  readonly base64: string;
}

/** The files that reflection serves on the client port. */
export const publicFiles: readonly PublicFile[] = [${sources.join(', ')}];\n`;
}

function write(name, content) {
  const path = join(outputDirectory, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
}

const header = '// Code generated by gen.sh. DO NOT EDIT.\n\n';
const modules = runTsProto(rearrange(readDescriptors().file));
// Nodes load the main entry point, and serve data.proto without its stubs.
const dataModules = modules.filter(({ name }) => name.startsWith('cashe/v1/data'));
const mainModules = modules.filter((module) => !dataModules.includes(module));
const matching = (pattern) => mainModules.filter(({ name }) => pattern.test(name));

rmSync(join(outputDirectory, 'gen'), { recursive: true, force: true });
for (const { name, content } of modules) {
  write(`gen/${name}`, content.replace(/^(\/\/ source: .*)_(grpc|log)\.proto$/m, '$1.proto'));
}
write('descriptor.ts', header + descriptorSource());
write('gen/reflection.ts', header + reflectionSource());
write('gen/data.ts', header + entryPointSource(dataModules));
// package.json lists this file under `sideEffects`. Otherwise esbuild drops it, and then does not
// initialize its modules for the store if the generated client imports them lazily.
write('gen/log.ts', header + entryPointSource(matching(/[/_]log\.ts$/)));
write('gen/messages.ts', header + entryPointSource(matching(/(?<!_grpc)\.ts$/)));
const descriptorExport = "export { descriptorSetBase64 } from './descriptor.js';\n";
// The stubs reject these objects if they come from a project's own copy of grpc-js.
const grpcExport = "export { credentials, InterceptingCall, Metadata } from '@grpc/grpc-js';\n";
write('index.ts', header + grpcExport + descriptorExport + entryPointSource(mainModules, './gen'));

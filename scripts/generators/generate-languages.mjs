// Generates the stubs of the Python package and the Go module. Run by gen.sh.
//
//   node scripts/generators/generate-languages.mjs DESCRIPTOR_SET.binpb PACKAGES_DIRECTORY
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import {
  CodeGeneratorRequestSchema,
  CodeGeneratorResponseSchema,
  FileDescriptorSetSchema,
} from '@bufbuild/protobuf/wkt';
import { stripMarkers } from './proto-markers.mjs';
import { pythonModules } from './python-stubs.mjs';

/** In the order of their imports. Administration is left to the `cashe` command and the SDK. */
const PROTOS = ['kv', 'data', 'lock'].map((name) => `cashe/v1/${name}.proto`);
/** Debian 12's version, whose output works with old and new runtimes. */
const GO_PLUGIN_VERSION = 'v1.28.1';

const [descriptorFile, packages] = process.argv.slice(2);

function goFiles(plugin, protoFile) {
  const request = create(CodeGeneratorRequestSchema, { protoFile, fileToGenerate: PROTOS });
  const input = toBinary(CodeGeneratorRequestSchema, request);
  const { stdout, stderr, status } = spawnSync(plugin, { input, maxBuffer: 2 ** 28 });
  if (status !== 0) throw new Error(`${plugin} has failed, or is not installed: ${stderr ?? ''}`);
  const { error, file } = fromBinary(CodeGeneratorResponseSchema, stdout);
  if (error !== '') throw new Error(error);
  return file;
}

function replace(folder, files) {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  for (const { name, content } of files) writeFileSync(join(folder, basename(name)), content);
}

const bytes = readFileSync(descriptorFile);
const { file: all } = fromBinary(FileDescriptorSetSchema, bytes, { readUnknownFields: false });
const files = PROTOS.map((name) => all.find((file) => file.name === name));
stripMarkers(files);

replace(join(packages, 'python/src/cashe/v1'), pythonModules(files));

const goVersion = spawnSync('protoc-gen-go', ['--version'], { encoding: 'utf8' }).stdout ?? '';
if (goVersion.trim().endsWith(` ${GO_PLUGIN_VERSION}`)) {
  const plugins = ['protoc-gen-go', 'protoc-gen-go-grpc'];
  replace(
    join(packages, 'go/v1'),
    plugins.flatMap((plugin) => goFiles(plugin, files)),
  );
} else {
  console.error(
    `gen.sh: skipped the Go stubs, which need protoc-gen-go ${GO_PLUGIN_VERSION} and ` +
      "protoc-gen-go-grpc; install Debian 12's packages of those names",
  );
}

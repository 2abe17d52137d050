// Collects the public names of the current build: packages, command line, configuration, routes,
// protos and metrics.
import { execFileSync } from 'node:child_process';
import { subscribe } from 'node:diagnostics_channel';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { addTypeSurface } from './type-surface.mjs';

const { packageFolder } = createRequire(import.meta.url)('../../scripts/workspaces.cjs');

const root = fileURLToPath(new URL('../..', import.meta.url));
const PUBLIC_PACKAGES = ['client', 'server', 'cli', 'proto', 'testing', 'raft', 'keyv', 'postgres'];

/** Returns a map from an owner, such as `flags cashe get`, to the set of its names. */
export async function currentSurface() {
  const surface = new Map();
  const add = (owner, names) => {
    if (names.length > 0) surface.set(owner, new Set([...(surface.get(owner) ?? []), ...names]));
  };
  addPackages(add);
  await addCommandLine(add);
  addPostgresCommandLine(add);
  await addConfiguration(add);
  await addProtos(add);
  await addRoutesAndMetrics(add);
  return surface;
}

/** Loads one of a package's built files, or its own copy of a library. */
function requireFrom(folder, name) {
  return createRequire(join(root, packageFolder(root, folder), 'package.json'))(name);
}

function addPackages(add) {
  const entries = [];
  for (const folder of PUBLIC_PACKAGES) {
    const home = join(root, packageFolder(root, folder));
    const { name, bin = {}, exports } = JSON.parse(readFileSync(join(home, 'package.json')));
    const commands = Object.entries(bin).filter(([, file]) => existsSync(join(home, file)));
    add(
      `bin ${name}`,
      commands.map(([command, file]) => `${command}=${file}`),
    );
    if (exports['.'] === undefined) continue;
    add(`values ${name}`, Object.keys(requireFrom(folder, name)));
    // The members of generated types are the proto fields, which are listed separately.
    entries.push({ name, file: join(home, exports['.'].types), hasMembers: folder !== 'proto' });
  }
  addTypeSurface(root, entries, add);
}

async function addCommandLine(add) {
  const { Command } = requireFrom('cli', 'commander');
  const visit = (command, path) => {
    add(
      `flags ${path}`,
      command.options.flatMap(({ short, long }) => [short, long]).filter(Boolean),
    );
    add('variables cashe', command.options.map(({ envVar }) => envVar).filter(Boolean));
    for (const child of command.commands) {
      add(`commands ${path}`, [child.name(), ...child.aliases()]);
      visit(child, `${path} ${child.name()}`);
    }
  };
  // Inspect the command tree instead of running it: help texts omit hidden flags.
  Command.prototype.parseAsync = async function () {
    visit(this, 'cashe');
  };
  const { runHere } = requireFrom('cli', './dist/main.js');
  await runHere(['--help'], {});
  const { exitCodes } = requireFrom('cli', './dist/program/exit-codes.js');
  add(
    'exit-codes cashe',
    Object.entries(exitCodes).map(([name, code]) => `${name}=${code}`),
  );
}

/** Reads the help, so a command or flag that is superseded must stay listed there. */
function addPostgresCommandLine(add) {
  const command = join(root, 'packages/integrations/postgres/bin/cashe-postgres.mjs');
  const help = execFileSync(process.execPath, [command, '--help'], { encoding: 'utf8' });
  add('commands cashe-postgres', help.match(/(?<=^ {2})[a-z][a-z-]*/gm) ?? []);
  add('flags cashe-postgres', help.match(/(?<=^ {2}(?:-\w, )?)--?[a-z][a-z-]*/gm) ?? []);
}

async function addConfiguration(add) {
  const { optionNames } = await import('@cashe/server/config');
  const { variableOf } = requireFrom('server', './dist/config/environment.js');
  for (const key of optionNames.keys()) add(`config ${key}`, [variableOf(key)]);
}

async function addProtos(add) {
  const { descriptorSetBase64 } = await import('@cashe/proto');
  const { FileDescriptorSet } = requireFrom('codec', 'protobufjs/ext/descriptor');
  const numbered = (items) => items.map(({ name, number }) => `${name}=${number}`);
  const visit = (scope, messages, enums) => {
    for (const { name, value } of enums) add(`enum ${scope}.${name}`, numbered(value));
    for (const { name, field, nestedType, enumType } of messages) {
      add(`message ${scope}.${name}`, numbered(field));
      visit(`${scope}.${name}`, nestedType, enumType);
    }
  };
  for (const file of FileDescriptorSet.decode(Buffer.from(descriptorSetBase64, 'base64')).file) {
    if (!file.package.startsWith('cashe.')) continue;
    visit(file.package, file.messageType, file.enumType);
    for (const { name, method } of file.service) {
      add(
        `service ${file.package}.${name}`,
        method.map((one) => one.name),
      );
    }
  }
}

/** Starts a node and records the routes and metrics that it registers. */
async function addRoutesAndMetrics(add) {
  subscribe('fastify.initialization', ({ fastify }) => {
    fastify.addHook('onRoute', ({ method, url }) => add(`route ${url}`, [method].flat()));
  });
  const { Registry } = requireFrom('server', 'prom-client');
  const { registerMetric } = Registry.prototype;
  const metrics = [];
  Registry.prototype.registerMetric = function (metric) {
    metrics.push([metric.name, metric]);
    registerMetric.call(this, metric);
  };
  const { startNode } = await import('@cashe/server');
  const dataDir = mkdtempSync(join(tmpdir(), 'cashe-surface-'));
  const anyPort = '127.0.0.1:0';
  const options = { dataDir, listen: anyPort, raftListen: anyPort, rest: anyPort, compat: true };
  const node = await startNode(options);
  try {
    await node.ready;
    const response = await fetch(`http://${node.restAddress}/v1/openapi.json`);
    addRestFields(await response.json(), add);
  } finally {
    await node.stop();
    rmSync(dataDir, { recursive: true });
  }
  // The other metrics are prom-client's own, and differ between platforms.
  for (const [name, { type, labelNames }] of metrics) {
    if (name.startsWith('cashe_')) add(`metric ${name}`, [`type=${type}`, ...labelNames]);
  }
}

/** Records the parameters and the JSON fields of every documented operation. */
function addRestFields(document, add) {
  const fieldsOf = (schema, seen = []) => {
    if (schema === undefined || seen.includes(schema)) return [];
    const inner = (one) => fieldsOf(one, [...seen, schema]);
    const { $ref, items, properties = {}, oneOf = [], anyOf = [], allOf = [] } = schema;
    const referenced = $ref && document.components.schemas[$ref.split('/').at(-1)];
    const own = Object.entries(properties).flatMap(([name, one]) => [
      name,
      ...inner(one).map((field) => `${name}.${field}`),
    ]);
    return [...own, ...[referenced, items, ...oneOf, ...anyOf, ...allOf].flatMap(inner)];
  };
  const bodyFields = (body) => fieldsOf(body?.content?.['application/json']?.schema);
  for (const [path, operations] of Object.entries(document.paths)) {
    for (const [method, operation] of Object.entries(operations)) {
      const { parameters = [], requestBody, responses } = operation;
      const route = `${method.toUpperCase()} ${path}`;
      const named = parameters.filter((one) => one.in !== 'path').map(({ name }) => name);
      add(`request ${route}`, [...named, ...bodyFields(requestBody)]);
      for (const [status, response] of Object.entries(responses)) {
        add(status.startsWith('2') ? `response ${route}` : 'response errors', bodyFields(response));
      }
    }
  }
}

// Rules about who imports whom.
import { posix } from 'node:path';
import { folderOf, type Repository, sourceOf, withJsx } from './repository.js';
import type { Import, Source } from './source.js';

interface Edge {
  readonly source: Source;
  readonly import: Import;
  /** The imported file of this repository; undefined for node: and npm. */
  readonly target: string | undefined;
}

function edgesOf(repository: Repository): Edge[] {
  return repository.sources.flatMap((source) =>
    source.imports.map((one) => ({
      source,
      import: one,
      target: resolve(repository, source, one.specifier),
    })),
  );
}

export function resolve(
  repository: Repository,
  source: Source,
  specifier: string,
): string | undefined {
  if (specifier.startsWith('.')) {
    const file = sourceOf(posix.join(posix.dirname(source.file), specifier));
    // The build writes this module, so only its declaration is among the sources.
    if (specifier === './parser-binary.js') return file.replace(/ts$/, 'd.ts');
    return source.pkg === 'console' ? withJsx(repository.sources, file) : file;
  }
  const match = /^@cashe\/([^/]+)(\/.+)?$/.exec(specifier);
  if (match?.[1] === undefined) return undefined;
  const target = repository.manifests.get(match[1])?.exports.get(`.${match[2] ?? ''}`);
  return target && `${folderOf(match[1])}/${target}`;
}

function describeEdge(edge: Edge): string {
  return `${edge.source.file}:${edge.import.line} imports ${edge.import.specifier}`;
}

/** What each package's sources may import besides their own files. */
const allowedImports: ReadonlyMap<string, RegExp> = new Map([
  ['raft', /^(?!)/],
  ['codec', /^(?!)/],
  ['store', /^@cashe\/(codec|proto\/log)$/],
  ['commands', /^@cashe\/codec$/],
  ['host', /^@cashe\/(codec|raft|store)$/],
  ['execution', /^@cashe\/(codec|commands|host\/(executor|quotas)|raft|store)$/],
  ['wal', /^(node:|@cashe\/(host|raft)$)/],
  ['lua', /^(node:|@cashe\/(codec|commands)$)/],
  ['engine', /^(node:|@cashe\/codec(\/api)?$)/],
  ['client', /^(?!@cashe\/(?!codec(\/api)?$|engine)|@grpc\/)/],
  [
    'migration',
    new RegExp(
      '^(node:|@cashe/(client|codec(/failures)?|commands|engine/commands|' +
        'proto|store|wal/files)$)',
    ),
  ],
  ['frontend', /^(node:|@cashe\/(codec|commands|engine(\/commands|\/handlers)?|host|proto)$)/],
  [
    'port',
    new RegExp(
      '^(node:|@cashe/(engine|frontend|' + '(codec(/failures)?|commands|execution|host|proto)$))',
    ),
  ],
  [
    'server',
    new RegExp(
      '^(?!@cashe/(?!proto|frontend|port|(codec|commands|execution|raft|store|host|wal|lua)$|' +
        '(codec/failures|host/quotas|wal/files|' +
        'engine(/api|/commands|/handlers)?)$))',
    ),
  ],
  [
    'cli',
    new RegExp(
      '^(?!@cashe/(?!client(?!/parts)|codec|engine|migration|server/|' +
        '(commands|host|port/rdb-export|proto|store)$))',
    ),
  ],
  [
    'bench',
    new RegExp(
      '^(?!@cashe/(?!(proto(/data)?|codec|postgres|store|server/runtime|' +
        'client(/grpc|/http)?)$))',
    ),
  ],
  ['chaos', /^(?!@cashe\/(?!(bench|client|codec|proto(\/data)?|simulator)$))/],
  ['console', /^(@cashe\/codec\/units|preact(\/hooks)?|uplot)$/],
  ['keyv', /^(?!@cashe\/(?!(client|engine\/api)$))/],
  ['postgres', /^(?!@cashe\/(?!(client|engine\/api)$))/],
  [
    'testing',
    new RegExp(
      '^(?!@cashe/(?!(codec|commands|lua|store|(execution|host)/blocking|' +
        'client(/parts)?|engine(/api|/handlers)?)$))',
    ),
  ],
  [
    'simulator',
    new RegExp(
      '^(?!@cashe/(?!(codec|raft|store|host|execution|wal|server/simulation|' +
        'client/parts|engine(/api)?)$))',
    ),
  ],
]);

export function forbiddenImports(repository: Repository): string[] {
  const isForbidden = ({ source, import: { specifier }, target }: Edge): boolean => {
    if (source.area !== 'src') return false;
    const allowed = allowedImports.get(source.pkg);
    if (!specifier.startsWith('.') && allowed?.test(specifier) === false) return true;
    // What the server's layers alone would allow.
    const folder = /^packages\/server\/src\/([^/]+)\//.exec(source.file)?.[1] ?? 'node';
    if (folder === 'node') return false;
    if (specifier === '@cashe/wal' || specifier.startsWith('@cashe/port')) return true;
    if (folder === 'rpc') return specifier.startsWith('@cashe/engine');
    return target?.startsWith('packages/server/src/rpc/') === true;
  };
  return edgesOf(repository).filter(isForbidden).map(describeEdge);
}

/**
 * Finds relative imports that leave their package or reach from src into test, and imports of
 * unexported paths. Tests may import the test support files of other packages.
 */
export function deepImports(repository: Repository): string[] {
  const isDeep = ({ source, import: { specifier }, target }: Edge): boolean => {
    if (!specifier.startsWith('.')) return specifier.startsWith('@cashe/') && target === undefined;
    const isShared =
      source.area === 'test' &&
      /^(packages(\/[^/]+)?|tools)\/[^/]+\/test\/(.*\/)?support\//.test(target ?? '');
    if (source.pkg === '') return target?.startsWith('test/') !== true && !isShared;
    const home = `${folderOf(source.pkg)}/${source.area === 'src' ? 'src/' : ''}`;
    return target?.startsWith(home) !== true && !isShared;
  };
  return edgesOf(repository).filter(isDeep).map(describeEdge);
}

/**
 * Indirect dependencies that a package declares only to pin them, because `overrides` do not reach
 * its users. Fastify's light-my-request pulls in a `cookie` that needs Node.js 22 from 6.8 on.
 */
const pinnedForNode20: ReadonlySet<string> = new Set(['light-my-request']);
/** Dependencies of which a package reads a file, without importing their code. */
const readAsFiles: ReadonlySet<string> = new Set(['@cashe/console', 'wasmoon-lua5.1']);

/** npm imports that the package's own package.json does not declare, and the other way round. */
export function undeclaredDependencies(repository: Repository): string[] {
  const used = new Map<string, Set<string>>();
  const offenders: string[] = [];
  for (const edge of edgesOf(repository)) {
    const { source, import: one } = edge;
    const name = /^(?:@[^/]+\/)?[^/]+/.exec(one.specifier)?.[0] ?? '';
    if (/^(\.|node:)/.test(one.specifier)) continue;
    const declared = repository.manifests.get(source.pkg)?.dependencies;
    const isTest = source.area === 'test';
    if (!isTest) used.set(source.pkg, (used.get(source.pkg) ?? new Set()).add(name));
    const inTest = isTest && (repository.rootDependencies.has(name) || name.startsWith('@cashe/'));
    if (declared?.has(name) !== true && !inTest) offenders.push(describeEdge(edge));
  }
  for (const [pkg, { dependencies }] of repository.manifests) {
    if (pkg === 'proto') continue; // Generated sources are not parsed.
    const idle = [...dependencies].filter(
      (name) =>
        used.get(pkg)?.has(name) !== true && !pinnedForNode20.has(name) && !readAsFiles.has(name),
    );
    offenders.push(...idle.map((name) => `${folderOf(pkg)}/package.json: ${name} is not imported`));
  }
  return offenders;
}

export function importCycles(repository: Repository): string[] {
  const targets = new Map<string, string[]>();
  for (const { source, target } of edgesOf(repository)) {
    if (target === undefined || source.area !== 'src') continue;
    targets.set(source.file, [...(targets.get(source.file) ?? []), target]);
  }
  return cyclesOf(targets);
}

/** Cycles among the dependencies that the package.json files declare. */
export function packageCycles({ manifests }: Repository): string[] {
  return cyclesOf(
    new Map([...manifests].map(([name, { dependencies }]) => [`@cashe/${name}`, dependencies])),
  );
}

export function cyclesOf(targets: ReadonlyMap<string, Iterable<string>>): string[] {
  const done = new Set<string>();
  const cycles: string[] = [];
  const visit = (file: string, path: readonly string[]): void => {
    if (path.includes(file)) cycles.push([...path.slice(path.indexOf(file)), file].join(' → '));
    if (path.includes(file) || done.has(file)) return;
    for (const target of targets.get(file) ?? []) visit(target, [...path, file]);
    done.add(file);
  };
  for (const file of targets.keys()) visit(file, []);
  return cycles;
}

/** Sources that no entry (exports map, bin, npm script) reaches. */
export function unreachableFiles(repository: Repository): string[] {
  const edges = edgesOf(repository).filter(({ source }) => source.area !== 'test');
  const reached = new Set(repository.entries);
  for (const { file, area } of repository.sources) if (area === 'bin') reached.add(file);
  for (let before = -1; before !== reached.size; ) {
    before = reached.size;
    for (const { source, target } of edges) {
      if (target !== undefined && reached.has(source.file)) reached.add(target);
    }
  }
  const sources = repository.sources.filter(({ area }) => area === 'src');
  return sources.map(({ file }) => file).filter((file) => !reached.has(file));
}

/** The imports through which the core's sources or tests would load a Redis package. */
export function redisLoadedByCore(repository: Repository): string[] {
  const loads = new Map<string, Edge[]>(repository.sources.map(({ file }) => [file, []]));
  for (const edge of edgesOf(repository)) {
    if (!edge.import.isType) loads.get(edge.source.file)?.push(edge);
  }
  const loaded = new Set([...loads.keys()].filter((file) => file.startsWith('packages/core/')));
  const offenders: string[] = [];
  for (const file of loaded) {
    for (const edge of loads.get(file) ?? []) {
      if (edge.target?.startsWith('packages/redis/')) offenders.push(describeEdge(edge));
      else if (edge.target !== undefined) loaded.add(edge.target);
    }
  }
  return offenders;
}

/**
 * The chains of package.json files through which `from` depends on `to`. Imports need no check of
 * their own, because a source may import only what its package declares.
 */
export function dependencyChains(repository: Repository, from: string, to: string): string[] {
  const chains = new Map([[from, from]]);
  const found: string[] = [];
  for (const [name, chain] of chains) {
    for (const dependency of repository.manifests.get(name)?.dependencies ?? []) {
      const next = dependency.replace('@cashe/', '');
      if (next === to) found.push(`${chain} → ${to}`);
      else if (next !== dependency && !chains.has(next)) chains.set(next, `${chain} → ${next}`);
    }
  }
  return found;
}

/** Exports that no other file (tests included) imports; what an entry exports is public. */
export function unusedExports(repository: Repository): string[] {
  const used = new Set<string>();
  for (const { import: one, target } of edgesOf(repository)) {
    for (const name of one.names) used.add(`${target}#${name}`);
  }
  return repository.sources
    .filter(({ file, area }) => area === 'src' && !repository.entries.has(file))
    .flatMap(({ file, exports }) =>
      exports
        .filter(({ name }) => !used.has(`${file}#${name}`) && !used.has(`${file}#*`))
        .map(({ name, line }) => `${file}:${line} ${name}`),
    );
}

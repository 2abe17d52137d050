// Checks that a module can export whatever Cashe returns, under `declaration: true`. The compiler
// must then name the inferred type, which fails if no entry point exports it.
//
//   node test/compatibility/check-names.mjs PROJECT ENTRY...
//
// PROJECT has the packages installed; through a link to a checkout, every file could be named.
// Prints as JSON how many expressions were tried, and those that fail.
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { API, SignatureKind } from 'typescript/unstable/sync';

const root = fileURLToPath(new URL('../..', import.meta.url));
const [directory, ...entries] = process.argv.slice(2);
const [source, config] = ['names.mts', 'names.json'].map((name) => resolve(directory, name));
/** Generic methods return ever new types. */
const DEPTH_MAX = 10;
const helpers = [
  'declare const value: never;',
  'declare function field<T, K extends string>(of: T, name: K):',
  'T extends unknown ? NonNullable<T[K & keyof T]> : never;',
  'declare function result<F>(of: F): F extends (...args: never) => infer R ? R : never;',
  'declare function instance<F>(of: F): F extends new (...args: never) => infer R ? R : never;',
  'declare function item<T>(of: T):',
  'T extends PromiseLike<infer I> | AsyncIterable<infer I> | readonly (infer I)[] ? I : never;',
].join(' ');

const isOwn = ({ name, declarations }) =>
  /^[a-z]\w*$/i.test(name) && declarations.every(({ path }) => path.includes('/@cashe/'));

/** Yields `[expression, type]` for everything that one step gets from the expression. */
function* stepsFrom(checker, expression, type) {
  for (const signature of checker.getSignaturesOfType(type, SignatureKind.Call)) {
    const returned = checker.getReturnTypeOfSignature(signature);
    // The first sees the last overload, and the second the first one with as many parameters.
    yield [`result(${expression})`, returned];
    yield [`${expression}(${signature.getParameters().map(() => 'value')})`, returned];
  }
  for (const signature of checker.getSignaturesOfType(type, SignatureKind.Construct)) {
    yield [`instance(${expression})`, checker.getReturnTypeOfSignature(signature)];
  }
  if (type.isTypeReference()) {
    for (const one of checker.getTypeArguments(type)) yield [`item(${expression})`, one];
  }
  for (const property of checker.getPropertiesOfType(type).filter(isOwn)) {
    yield [`field(${expression}, '${property.name}')`, checker.getTypeOfSymbol(property)];
  }
}

function expressionsIn(checker, module) {
  const [seen, tried] = [new Set(), new Set()];
  const expressions = new Set();
  const queue = [['entry', module, 0]];
  for (const [expression, whole, depth] of queue) {
    const isFunction = checker.getSignaturesOfType(whole, SignatureKind.Call).length > 0;
    const isResult = /result\(|instance\(|\)\(/.test(expression);
    const isSkipped = expression.startsWith('field') && (isFunction || tried.has(whole.id));
    if (isResult && !isSkipped) {
      expressions.add(expression);
      tried.add(whole.id);
    }
    for (const type of whole.isUnionType() ? whole.getTypes() : [whole]) {
      const hasParts = type.isObjectType() || type.isIntersectionType();
      if (!hasParts || seen.has(type.id) || depth === DEPTH_MAX) continue;
      seen.add(type.id);
      for (const step of stepsFrom(checker, expression, type)) queue.push([...step, depth + 1]);
    }
  }
  return [...expressions];
}

/** Each entry point has its own program, since importing another could supply a missing name. */
function check(entry) {
  const head = `import * as entry from '${entry}'; ${helpers}`;
  writeFileSync(source, head);
  const api = new API({ cwd: root });
  let expressions;
  try {
    const { checker } = api.updateSnapshot({ openProjects: [config] }).getProject(config);
    const module = checker.getSymbolAtPosition(source, head.indexOf('entry'));
    expressions = expressionsIn(checker, checker.getTypeOfSymbol(module));
  } finally {
    api.close();
  }
  const lines = expressions.map((expression, at) => `export const v${at} = ${expression};`);
  writeFileSync(source, [head, ...lines].join('\n'));
  const options = { encoding: 'utf8', maxBuffer: 2 ** 28 };
  const { stdout, stderr } = spawnSync(
    join(root, 'node_modules/.bin/tsc'),
    ['-p', config],
    options,
  );
  const failures = `${stdout}${stderr}`.split('\n').filter(Boolean);
  const explained = (line) => `${line} ${expressions[/'v(\d+)'/.exec(line)?.[1]] ?? ''}`;
  return { entry, tried: expressions.length, failures: failures.map(explained) };
}

const compilerOptions = {
  strict: true,
  // Only the errors of the declarations matter.
  noCheck: true,
  declaration: true,
  emitDeclarationOnly: true,
  outDir: 'names',
  module: 'nodenext',
  lib: ['esnext'],
  types: ['node'],
  typeRoots: [join(root, 'node_modules/@types')],
};
writeFileSync(config, JSON.stringify({ compilerOptions, files: [source] }));
console.log(JSON.stringify(entries.map(check)));

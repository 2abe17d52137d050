// Lists the ways in which TypeScript programs can use a release.
//
//   node test/compatibility/list-uses.mjs RELEASE_DIRECTORY
//
// It writes one line of code for each way to use each public function, method and property of the
// release, and prints as JSON the lines that compile there.
import { join, resolve } from 'node:path';
import { API, SignatureKind, SymbolFlags } from 'typescript/unstable/sync';
import { inferredUses } from './inferred-uses.mjs';
import {
  compile,
  EXPORTED,
  headOf,
  packagesOf,
  root,
  withScratch,
  writeProject,
} from './type-project.mjs';
import { ANY_VALUE, propertiesOf, shapeOf, valuesOf, variations } from './type-samples.mjs';

/** These members, and the constructors of these classes, are marked `@internal`. */
const internal = ['Cashe', 'runUnit'];

/** Argument lists for the signature. A rest parameter gets no, one and two arguments. */
function argumentsOf(checker, signature) {
  const parts = signature.getParameters().map((_, at) => checker.getParameterType(signature, at));
  const values = parts.map((type) => valuesOf(checker, type));
  const rest = signature.hasRestParameter ? values.pop() : [];
  const fixed = variations(values);
  const trim = (list) => list.slice(0, list.findLastIndex((one) => one !== 'undefined') + 1);
  return [
    ...fixed,
    ...rest.flatMap((one) => [
      [...fixed[0], one],
      [...fixed[0], one, one],
    ]),
  ].map(trim);
}

/** Calls of each overload, and the uses that see only the last one. */
function* usesOfFunction(checker, owner, name, signatures) {
  const f = `${owner}.${name}`;
  const resultOf = (signature) => shapeOf(checker, checker.getReturnTypeOfSignature(signature));
  for (const signature of signatures) {
    const result = resultOf(signature);
    for (const args of argumentsOf(checker, signature)) {
      yield args.includes(ANY_VALUE) ? `${f}(${args})` : `${f}(${args}) satisfies ${result}`;
    }
  }
  const last = signatures.at(-1);
  const all = argumentsOf(checker, last);
  const fake = (parameters, args) =>
    `({ ${name}: (${parameters}) => ${f}(${args}) }) satisfies Pick<typeof ${owner}, '${name}'>`;
  yield `(...args: Parameters<typeof ${f}>) => ${f}(...args)`;
  yield `(...[first, ...rest]: Parameters<typeof ${f}>) => ${f}(first, ...rest)`;
  yield fake('first', all[0]);
  for (const args of new Set([all[0], all[1] ?? all[0], all.at(-1)])) {
    yield `wrap(${f})(${args}) satisfies ${resultOf(last)}`;
    yield `[${args}] satisfies Parameters<typeof ${f}>`;
    yield `${f}(${args}) satisfies ReturnType<typeof ${f}>`;
    yield `${f}.bind(${[owner, ...args.slice(0, 1)]})(${args.slice(1)})`;
    yield `${f}.call(${[owner, ...args]})`;
    yield fake('', args);
    const types = args.map(
      (value, at) => `a${at}: ${value.startsWith("'") ? 'string' : 'unknown'}`,
    );
    yield fake(types, args);
    if (args.at(-1)?.startsWith('{ ')) {
      const type = `Parameters<typeof ${f}>[${args.length - 1}]`;
      yield `(options: ${type}) => ${f}(${args.with(-1, 'options')}) satisfies ${resultOf(last)}`;
    }
  }
}

function* usesOfMembers(checker, owner, type) {
  for (const property of propertiesOf(checker, type)) {
    const { name } = property;
    if (internal.includes(name)) continue;
    const member = checker.getTypeOfSymbol(property);
    const signatures = checker.getSignaturesOfType(member, SignatureKind.Call);
    if (signatures.length > 0) yield* usesOfFunction(checker, owner, name, signatures);
    else yield `${owner}.${name} satisfies ${shapeOf(checker, member, 1)}`;
    for (const signature of checker.getSignaturesOfType(member, SignatureKind.Construct)) {
      for (const args of argumentsOf(checker, signature)) yield `new ${owner}.${name}(${args})`;
    }
  }
}

/** A program that exports a member, or a wrapper of it, must be able to name all its types. */
function exportsOfMembers(checker, type, name) {
  return propertiesOf(checker, type).flatMap((property) => {
    if (internal.includes(property.name)) return [];
    const member = checker.getTypeOfSymbol(property);
    const isFunction = checker.getSignaturesOfType(member, SignatureKind.Call).length > 0;
    // The declaration would refer to a function of a package by its name alone.
    const wraps = isFunction && name.startsWith('typeof ');
    return `${EXPORTED} (x: ${name}) => ${wraps ? 'wrap' : ''}(x.${property.name});`;
  });
}

/** The uses of an object type as a whole: as a stub, a base, a copy and an argument. */
function* usesOfType(checker, type, name) {
  const { flags = 0 } = type.getSymbol() ?? {};
  const properties = propertiesOf(checker, type);
  const required = properties.filter((one) => !(one.flags & SymbolFlags.Optional));
  const each = (value) => `{ ${required.map((one) => `${one.name}: ${value}`).join(', ')} }`;
  if (flags & SymbolFlags.Class || properties.length === 0) return;
  yield `(): ${name} => (${each(ANY_VALUE)});`;
  if (!type.isUnionType()) yield `{ interface Extended extends ${name} { own: 1 } }`;
  yield `(x: ${name}): ${each('unknown')} => x;`;
  yield `(x: ${name}): ${each('unknown')} => ({ ...x });`;
  yield `(x: Readonly<${name}>): ${each('unknown')} => x;`;
  yield `(x: Omit<${name}, 'own'>): ${each('unknown')} => x;`;
  if (!(flags & SymbolFlags.Interface)) yield `(x: ${name}): Record<string, unknown> => x;`;
}

/** Calls `read` with the checker, and with a function that finds the symbol of a declared name. */
function inspect(home, release, lines, read) {
  const config = writeProject(home, release, lines);
  const text = [headOf(release), ...lines].join('\n');
  const api = new API({ cwd: root });
  try {
    const { checker } = api.updateSnapshot({ openProjects: [config] }).getProject(config);
    return read(checker, (at) =>
      checker.getSymbolAtPosition(join(home, 'uses.mts'), text.indexOf(at)),
    );
  } finally {
    api.close();
  }
}

/** The exported types, with `string` for the type arguments that have no default. */
function exportedTypes(home, release) {
  return inspect(home, release, [], (checker, find) =>
    packagesOf(release).flatMap((name) => {
      const module = checker.getAliasedSymbol(find(`${name} from`));
      return checker.getExportsOfModule(module).flatMap((alias) => {
        const symbol = alias.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(alias) : alias;
        const type = `${name}.${alias.name}`;
        return symbol.flags & SymbolFlags.Type ? [type, `${type}<string>`] : [];
      });
    }),
  );
}

function allUses(scratch, release) {
  const types = exportedTypes(join(scratch, 'exports'), release);
  const subjects = [...packagesOf(release).map((name) => `typeof ${name}`), ...types];
  const declared = subjects.map((type, at) => `declare const subject${at}: ${type};`);
  const invalid = compile(join(scratch, 'declared'), release, declared);
  return inspect(join(scratch, 'subjects'), release, declared, (checker, find) =>
    subjects.flatMap((type, at) => {
      if (invalid.has(declared[at])) return [];
      const subject = checker.getTypeOfSymbol(find(`subject${at}:`));
      const uses = [...new Set(usesOfMembers(checker, 'x', subject))];
      const isValue = /^typeof |^proto\w*\.\w+Service$/.test(type);
      const whole = isValue ? [] : usesOfType(checker, subject, type);
      const exported = exportsOfMembers(checker, subject, type);
      return [...whole, ...exported, ...uses.map((use) => `(x: ${type}) => ${use};`)];
    }),
  );
}

withScratch((scratch) => {
  const release = resolve(process.argv[2]);
  const candidates = [...new Set(allUses(scratch, release))];
  const invalid = compile(join(scratch, 'release'), release, [...candidates, ...inferredUses]);
  // The share leaves out the exports, of which earlier releases could name far fewer.
  const counted = candidates.filter((line) => !line.startsWith(EXPORTED));
  console.log(
    JSON.stringify({
      valid: candidates.filter((line) => !invalid.has(line)),
      validShare: counted.filter((line) => !invalid.has(line)).length / counted.length,
      invalidInferred: inferredUses.filter((line) => invalid.has(line)),
    }),
  );
});

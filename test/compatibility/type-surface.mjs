// Lists what a package exports, using the compiler's view of its built declaration files.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { API, SignatureKind, SymbolFlags } from 'typescript/unstable/sync';

/** How deep nested properties are followed, as in `tuning.linksMax`. */
const DEPTH_MAX = 3;

/**
 * Calls `add(owner, names)` for the exports of each entry: `{ name, file, hasMembers }`.
 * With `hasMembers`, it also reports class members, option names and string literal values.
 */
export function addTypeSurface(root, entries, add) {
  const directory = mkdtempSync(join(tmpdir(), 'cashe-surface-'));
  const config = join(directory, 'tsconfig.json');
  const compilerOptions = {
    module: 'nodenext',
    strict: true,
    types: ['node'],
    typeRoots: [join(root, 'node_modules/@types')],
  };
  const files = entries.map(({ file }) => file);
  writeFileSync(config, JSON.stringify({ compilerOptions, files }));
  const api = new API({ cwd: root });
  try {
    const { checker, program } = api.updateSnapshot({ openProjects: [config] }).getProject(config);
    for (const { name, file, hasMembers } of entries) {
      const exported = checker
        .getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)))
        .map((alias) => [
          alias.name,
          alias.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(alias) : alias,
        ]);
      const types = exported.filter(([, symbol]) => symbol.flags & SymbolFlags.Type);
      add(
        `types ${name}`,
        types.map(([exportName]) => exportName),
      );
      if (!hasMembers) continue;
      for (const [exportName, symbol] of types) {
        const type = checker.getDeclaredTypeOfSymbol(symbol);
        add(`members ${name} ${exportName}`, membersOf(checker, type, 1));
      }
    }
  } finally {
    api.close();
    rmSync(directory, { recursive: true });
  }
}

function membersOf(checker, type, depth) {
  if (type.isUnionType()) return type.getTypes().flatMap((one) => membersOf(checker, one, depth));
  if (type.isStringLiteralType()) return [JSON.stringify(type.value)];
  if (depth > DEPTH_MAX || !(type.isObjectType() || type.isIntersectionType())) return [];
  return checker
    .getPropertiesOfType(type)
    .filter(isOwnPublic)
    .flatMap((property) => {
      // The compiler names a symbol key `__@asyncDispose@123`, with an unstable number.
      const name = property.name.replace(/^__@(\w+)@\d+$/, '[$1]');
      const nested = nestedIn(checker, checker.getTypeOfSymbol(property), depth + 1);
      return [name, ...nested.map((member) => `${name}.${member}`)];
    });
}

/** The members of a property's type; for a method, those of its options parameter. */
function nestedIn(checker, type, depth) {
  const signatures = checker.getSignaturesOfType(type, SignatureKind.Call);
  if (signatures.length === 0) return membersOf(checker, type, depth);
  return signatures
    .flatMap((signature) => signature.getParameters())
    .filter(({ name }) => name === 'options')
    .flatMap((parameter) => membersOf(checker, checker.getTypeOfSymbol(parameter), DEPTH_MAX));
}

/** Excludes private members and those inherited from the standard library or from Node.js. */
function isOwnPublic({ name, declarations }) {
  return !name.includes('#') && !declarations.some(({ path }) => path.includes('/node_modules/'));
}

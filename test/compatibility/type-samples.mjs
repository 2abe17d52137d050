// Turns the compiler's types into source text: values of a type, and what a program reads from one.
import { SignatureKind, SymbolFlags, TypeFlags } from 'typescript/unstable/sync';
import { isOwnPublic } from './type-surface.mjs';

/** Fits any parameter. It stands for values that have no literal, such as class instances. */
export const ANY_VALUE = 'anyValue';
const DEPTH_MAX = 3;

const primitives = [
  [TypeFlags.StringLike, 'string', "'text'"],
  [TypeFlags.NumberLike, 'number', '1'],
  [TypeFlags.BigIntLike, 'bigint', '1n'],
  [TypeFlags.BooleanLike, 'boolean', 'true'],
  [TypeFlags.Null, 'null', 'null'],
  [TypeFlags.Undefined, 'undefined', 'undefined'],
];

const unique = (items) => [...new Set(items)];
const primitiveOf = (type) => primitives.find(([flags]) => type.flags & flags);
const isBytes = (type) => /^(Uint8Array|Buffer)$/.test(type.getSymbol()?.name);
const isInstance = (type) => type.getSymbol()?.flags & SymbolFlags.Class;
const isCallable = (checker, type) =>
  checker.getSignaturesOfType(type, SignatureKind.Call).length > 0;

export const propertiesOf = (checker, type) =>
  checker.getPropertiesOfType(type).filter((one) => isOwnPublic(one) && /^\w+$/.test(one.name));

/** Varies one part at a time: the first value of every part, then each other value of each part. */
export function variations(parts) {
  const plain = parts.map(([first]) => first);
  return [plain, ...parts.flatMap((part, at) => part.slice(1).map((one) => plain.with(at, one)))];
}

/** Caches the results by type and depth, because each query is a round trip to the compiler. */
function cached(describe) {
  const byType = new WeakMap();
  return (checker, type, depth = 0) => {
    if (!byType.has(type)) byType.set(type, []);
    const byDepth = byType.get(type);
    byDepth[depth] ??= describe(checker, type, depth);
    return byDepth[depth];
  };
}

/** Expressions that together cover each member of a union and each property of an object. */
export const valuesOf = cached((checker, type, depth) => {
  const inner = (one) => valuesOf(checker, one, depth + 1);
  if (type.isUnionType()) {
    const values = unique(type.getTypes().flatMap((one) => valuesOf(checker, one, depth)));
    // For an optional property or parameter, the plainest value is none.
    return values.sort((a, b) => (b === 'undefined') - (a === 'undefined') || rank(a) - rank(b));
  }
  if (type.isBooleanLiteralType()) return [checker.typeToString(type)];
  if (type.isStringLiteralType() || type.isNumberLiteralType()) return [JSON.stringify(type.value)];
  if (primitiveOf(type)) return [primitiveOf(type)[2]];
  if (isBytes(type)) return ['new Uint8Array()'];
  if (depth >= DEPTH_MAX || !(type.isObjectType() || type.isIntersectionType())) return [ANY_VALUE];
  if (checker.isArrayType(type))
    return inner(checker.getTypeArguments(type)[0]).map((x) => `[${x}]`);
  if (checker.isTupleType(type)) {
    return variations(checker.getTypeArguments(type).map(inner)).map(
      (all) => `[${all.join(', ')}]`,
    );
  }
  const [index] = checker.getIndexInfosOfType(type);
  if (index) return inner(index.valueType).map((value) => `{ name: ${value} }`);
  const properties = propertiesOf(checker, type);
  if (properties.length === 0 || isInstance(type) || isCallable(checker, type)) return [ANY_VALUE];
  return variations(properties.map((one) => inner(checker.getTypeOfSymbol(one)))).map((values) => {
    const entries = values.map((value, at) => `${properties[at].name}: ${value}`);
    return `{ ${entries.filter((entry) => !entry.endsWith(': undefined')).join(', ')} }`;
  });
});

const rank = (value) => Number(value === ANY_VALUE);

/** A structural type that a value of `type` must keep satisfying. Unions of literals may grow. */
export const shapeOf = cached((checker, type, depth) => {
  const inner = (one) => shapeOf(checker, one, depth + 1);
  if (type.isUnionType()) {
    // A oneof may grow too. The messages in it are checked by themselves.
    if (type.getTypes().some((one) => checker.getPropertyOfType(one, '$case'))) return 'unknown';
    return `(${unique(type.getTypes().map((one) => shapeOf(checker, one, depth))).join(' | ')})`;
  }
  if (primitiveOf(type)) return primitiveOf(type)[1];
  if (isBytes(type)) return 'Uint8Array';
  if (depth >= DEPTH_MAX || !(type.isObjectType() || type.isIntersectionType())) return 'unknown';
  const parts = () => checker.getTypeArguments(type).map(inner);
  if (type.getSymbol()?.name === 'Promise') return `Promise<${parts()[0]}>`;
  if (checker.isArrayType(type)) return `ReadonlyArray<${parts()[0]}>`;
  if (checker.isTupleType(type)) return `readonly [${parts().join(', ')}]`;
  const [index] = checker.getIndexInfosOfType(type);
  if (index) return `Record<string, ${inner(index.valueType)}>`;
  const entries = propertiesOf(checker, type).map((one) => {
    const shape = inner(checker.getTypeOfSymbol(one));
    return `${one.name}${/undefined|unknown/.test(shape) ? '?' : ''}: ${shape}`;
  });
  return entries.length === 0 ? 'unknown' : `{ ${entries.join('; ')} }`;
});

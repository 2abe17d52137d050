// Uses of the SDK whose result type is inferred from a loader or a codec. A new option that
// mentions the same type parameter takes part in that inference, and can widen the result. These
// lines cannot be derived from the declarations, which give no literal for a callback.

const ROW = '{ id: number }';
const ROWS = `client.Namespace<${ROW}>`;

/** The subject's type, a method, its arguments before the options, and the type of its result. */
const loads = [
  ['client.Cashe', 'getOrSet', `'k', async () => String()`, 'string'],
  ['client.Cashe', 'getOrSet', `'k', () => new Uint8Array()`, 'string'],
  [`client.Cashe<'bytes'>`, 'getOrSet', `'k', (key) => key`, 'Uint8Array'],
  ['client.Cashe', 'getOrSetMany', `['k'], () => ({ k: 'v' })`, '(string | undefined)[]'],
  [ROWS, 'getOrSet', `'k', async () => ({ id: 1 })`, ROW],
  [`client.Namespace<${ROW} | null>`, 'getOrSet', `'k', () => null`, `${ROW} | null`],
  [ROWS, 'getOrSetMany', `['k'], () => ({ k: { id: 1 } })`, `(${ROW} | undefined)[]`],
];

/** The ways in which a wrapper derives the type of its options. */
function derivedOptions(method, at, omitted) {
  const whole = `NonNullable<Parameters<typeof x.${method}>[${at}]>`;
  return [whole, `Omit<${whole}, ${omitted}>`, `Partial<Omit<${whole}, ${omitted}>>`];
}

function* loaderWrappers() {
  for (const [subject, method, args, result] of loads) {
    for (const type of derivedOptions(method, 2, `'as'`)) {
      for (const options of ['o', '{ ttlMs: 1, ...o }']) {
        const [head, call] = [`(x: ${subject}, o?: ${type})`, `x.${method}(${args}, ${options})`];
        yield `${head}: Promise<${result}> => ${call};`;
        yield `${head} => { const result = ${call}; result satisfies Promise<${result}>; };`;
      }
    }
  }
}

function* namespaceWrappers() {
  const sources = { codec: `client.ValueCodec<${ROW}>`, schema: `client.StandardSchema<${ROW}>` };
  for (const type of derivedOptions('namespace', 1, `'codec' | 'schema'`)) {
    yield `(x: client.Cashe, o: ${type}): ${ROWS} => x.namespace('n', o);`;
    yield `(x: client.Cashe, o: ${type}) => x.namespace<${ROW}>('n', o);`;
    for (const [name, source] of Object.entries(sources)) {
      const call = `x.namespace('n', { ...o, ${name} })`;
      const check = `(value: Parameters<typeof rows.set>[1]): ${ROW} => value; return rows`;
      yield `(x: client.Cashe, o: ${type}, ${name}: ${source}): ${ROWS} => ` +
        `{ const rows = ${call}; ${check}; };`;
    }
  }
}

/** An application may share one object between its own calls and those of the cache. */
const ownProperties = ['true', `'strict'`].flatMap((value) =>
  [`getOrSet('k', () => 'v', o)`, `getOrSetMany([], () => ({}), o)`, `namespace('n', o)`].map(
    (call) => `(x: client.Cashe, o = { ttlMs: 1, verify: ${value} }) => x.${call};`,
  ),
);

const callbacks = [
  `(x: client.Cashe): Promise<string> ` +
    `=> x.getOrSet('k', () => String(), { ttlMsOf: (v) => v.indexOf('a') });`,
  `(x: client.Cashe) ` +
    `=> x.getOrSet('k', async (key) => key || undefined, { ttlMsOf: (v) => v.indexOf('a') });`,
  `(x: client.Cashe) ` +
    `=> x.getOrSet('k', () => 'v', { ttlMsOf: (v: string | Uint8Array) => v.length });`,
  `(x: client.Cashe) => x.getOrSet('k', () => undefined, { ttlMsOf: (v: string) => v.length });`,
  `(x: client.Cashe) ` +
    `=> x.getOrSetMany(['k'], () => ({ k: 'v' }), { ttlMsOf: (v) => v.indexOf('a') });`,
  `(x: ${ROWS}) => x.getOrSet('k', () => ({ id: 1, ms: 2 }), { ttlMsOf: (v) => v.ms });`,
  `(x: client.Cashe) ` +
    `=> x.namespace('n', { ttlMsOf: (v: ${ROW}) => v.id }).getOrSet('k', () => ({ id: 1 }));`,
  `(x: client.Cashe, codec: client.ValueCodec<${ROW}>) ` +
    `=> x.namespace('n', { codec, ttlMsOf: (v) => v.id });`,
  `<R extends string,>(x: client.Cashe, load: () => R, o: client.LoadedTtl<R>) ` +
    `=> x.getOrSet('k', load, o);`,
  `<R extends client.Loaded,>(x: client.Cashe, load: () => R, ` +
    `o: client.LoadedTtl<NonNullable<R>>) ` +
    `=> x.getOrSet('k', load, o);`,
  `<T,>(x: client.Namespace<T>, load: () => Promise<T>, o: client.LoadedTtl<T>) ` +
    `=> x.getOrSet('k', load, o);`,
  `<T,>(x: client.Namespace<T>, load: () => Promise<T>, ` +
    `o: Parameters<typeof x.getOrSet>[2]): Promise<T> ` +
    `=> x.getOrSet('k', load, o);`,
  `<T,>(x: client.Namespace<T>, load: () => Promise<T>, ttl: (v: T) => number) ` +
    `=> x.getOrSet('k', load, { ttlMsOf: (v) => ttl(v) });`,
  `<T extends ${ROW},>(x: client.Namespace<T>, load: () => T) ` +
    `=> x.getOrSet('k', load, { ttlMsOf: (v) => v.id });`,
  `<T,>(x: client.Cashe, o: client.NamespaceOptions<T>): client.Namespace<T> ` +
    `=> x.namespace('n', o);`,
];

/** Generic functions of an application, whose own type parameter is inferred from the options. */
function* genericFactories() {
  const wide = `Omit<client.NamespaceOptions<unknown>, 'codec' | 'schema'>`;
  const head = `(x: client.Cashe, codec: client.ValueCodec<${ROW}>, wide: ${wide})`;
  const typedTtl = `{ ttlMsOf: (v: ${ROW}) => v.id }`;
  for (const factory of [
    `<T,>(o: client.NamespaceOptions<T>) => x.namespace<T>('n', o)`,
    `<T, G,>(o: client.NamespaceOptions<T, G>) => x.namespace('n', o)`,
  ]) {
    const call = (options) => `(${factory})(${options})`;
    yield `${head}: client.Namespace<${ROW} & { name: string }> => ${call(typedTtl)};`;
    yield `${head}: ${ROWS} => ${call('wide')};`;
    for (const options of [typedTtl, '{ codec, ttlMsOf: (v) => v.id }', '{ ...wide, codec }']) {
      yield `${head}: ${ROWS} => ${call(options)};`;
      yield `${head} => { const rows = ${call(options)}; rows satisfies ${ROWS}; };`;
    }
  }
}

/** Generic code, in which the compiler cannot resolve a conditional type of the value. */
function* genericBodies() {
  for (const subject of ['client.Cashe', 'client.Namespace<T>']) {
    for (const type of ['T', 'NonNullable<T>', 'Exclude<T, undefined>', 'string', 'unknown']) {
      const head = `<T extends string,>(x: ${subject}, load: () => Promise<T>`;
      yield `${head}, o: client.LoadedTtl<${type}>): Promise<string> => x.getOrSet('k', load, o);`;
      yield `${head}, ttl: (v: ${type}) => 1) ` +
        `=> x.getOrSet('k', load, { ttlMsOf: (v) => ttl(v) });`;
    }
  }
  const head = `<T extends ${ROW},>(x: client.Namespace<T>, value: T, at: keyof T)`;
  for (const ttl of ['({ id, ...rest }) => id', '(v) => ({ ...v }).id', '(v) => Number(v[at])']) {
    yield `${head}: client.NamespaceOptions<T> => ({ ttlMsOf: ${ttl} });`;
    yield `${head} => x.getOrSet('k', () => value, { ttlMsOf: ${ttl} });`;
  }
  yield `<T,>(o: client.NamespaceOptions<T>, value: T) => o.ttlMsOf?.(value, 'k');`;
  yield `<T,>(o: client.NamespaceOptions<T>): client.LoadedTtl<T> => o;`;
  yield `<T,>(o: client.LoadedTtl<T>): client.NamespaceOptions<T> => o;`;
}

/** Programs export every count as a metric, or sum them in a record of their own. */
const counts = [
  `(x: client.CachedFunction<[], 1>, s = x.stats()) => (name: keyof typeof s): number => s[name];`,
  `(): Record<keyof client.CachedStats, number> ` +
    `=> ({ localHits: 0, hits: 0, misses: 0, loads: 0, loadErrors: 0, loadMs: 0 });`,
];

export const inferredUses = [
  ...counts,
  ...loaderWrappers(),
  ...namespaceWrappers(),
  ...genericFactories(),
  ...genericBodies(),
  ...ownProperties,
  ...callbacks,
];

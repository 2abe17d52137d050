// Generates the codecs that codec-modules.mjs lists. Run by gen.sh.
//
//   node scripts/generators/generate-codecs.mjs DESCRIPTOR_SET.json PACKAGES_DIRECTORY
//
// Unlike ts-proto's, they use the WireReader and WireWriter of @cashe/codec: they reject invalid
// UTF-8 and integers that are out of range, return bytes as views, and need no other library.
import { join } from 'node:path';
import { codecModules } from './codec-modules.mjs';
import { readProtoTypes, writeGenerated } from './proto-types.mjs';

const [descriptorFile, packagesDirectory] = process.argv.slice(2);
const all = readProtoTypes(descriptorFile);

const integer = { wireType: 0, type: 'number', zero: '0', read: 'uint', write: 'uint' };
const kinds = {
  uint32: { ...integer, read: 'uint32' },
  uint64: integer,
  enum: integer,
  int64: { ...integer, type: 'number | bigint', read: 'int64', write: 'int64' },
  fixed32: { ...integer, wireType: 5, read: 'fixed32', write: 'fixed32' },
  bool: { wireType: 0, type: 'boolean', zero: 'false', read: 'bool', write: 'bool' },
  string: { wireType: 2, type: 'string', zero: "''", read: 'string', write: 'string' },
  bytes: { wireType: 2, type: 'Uint8Array', zero: 'noBytes', read: 'view', write: 'bytes' },
  message: { wireType: 2 },
};

const isPacked = (field) => field.isRepeated && kinds[field.kind].wireType === 0;
const mayBeAbsent = (field) => field.isOptional || field.zeroIsAbsent;
const call = (name, argument) => (name === undefined ? argument : `${name}(${argument})`);
const indented = (lines) => lines.map((line) => `  ${line}`);
const block = (head, lines, end = '}') => [`${head} {`, ...indented(lines), end];

/** Writes one module: its exported functions, and whatever these refer to. */
class CodecModule {
  #options;
  #needed = new Set();

  constructor(options) {
    this.#options = options;
  }

  source() {
    const { imports, exports } = this.#options;
    for (const name of exports) this.#needed.add(name);
    const declarations = [];
    // The set grows while the loop runs.
    for (const name of this.#needed) {
      const prefix = exports.includes(name) ? 'export ' : '';
      declarations.push(`${prefix}${this.#declaration(name).join('\n')}\n`);
    }
    return [`${imports.join('\n')}\n`, ...declarations].join('\n');
  }

  #use(name) {
    this.#needed.add(name);
    return name;
  }

  #declaration(name) {
    if (name === 'noBytes') return ['const noBytes: Uint8Array = new Uint8Array(0);'];
    const [, verb, type, suffix] = /^(read|decode|write|encode)?(\w+?)(Input)?$/.exec(name);
    const message = this.#message(type);
    if (verb === undefined) return this.#interface(message, suffix ?? '');
    if (verb === 'read' || verb === 'decode') return this.#reader(message, verb);
    return verb === 'write' ? this.#writer(message) : this.#encoder(message);
  }

  #message(name) {
    const options = this.#options.messages[name] ?? {};
    const { proto = name, kind, inherits = [], only, fields: overrides = {} } = options;
    const declared = all.messages.get(proto)?.fields;
    if (declared === undefined) throw new Error(`there is no message ${proto}`);
    for (const field of [...Object.keys(overrides), ...(only ?? [])]) {
      if (!declared.some((one) => one.name === field)) throw new Error(`${proto} has no ${field}`);
    }
    const fields = declared
      .filter((field) => only?.includes(field.name) ?? true)
      .map((field) => (field.oneof ? { ...field, isOptional: true } : field))
      .map((field) => ({ ...field, ...overrides[field.name] }));
    const unsupported = fields.find((field) => !kinds[field.kind]);
    if (unsupported) throw new Error(`${proto}.${unsupported.name} is not supported`);
    const { isRequest = this.#options.hasRequests } = options;
    return { name, kind, inherits, fields, isRequest };
  }

  /** With the suffix `Input`, the type that writers accept. */
  #interface({ name, kind, inherits, fields }, suffix) {
    const members = fields.map((field) => {
      let type = kinds[field.kind].type;
      if (suffix && field.encode) type = `Parameters<typeof ${field.encode}>[0]`;
      else if (field.decode) type = `ReturnType<typeof ${field.decode}>`;
      type ??= this.#use(field.type + suffix);
      if (field.isRepeated) type = `${suffix && 'readonly '}${type}[]`;
      if (!mayBeAbsent(field)) return `readonly ${field.name}: ${type};`;
      if (field.isOmitted && !suffix) return `${field.name}?: ${type};`;
      return `readonly ${field.name}${suffix && '?'}: ${type} | undefined;`;
    });
    if (!suffix) members.unshift(...inherits.map((one) => `readonly ${one}: number;`));
    if (kind && !suffix) members.unshift(`readonly kind: '${kind}';`);
    return block(`interface ${name}${suffix}`, members);
  }

  /** `read…` reads a nested message, whose tag has been read. `decode…` reads a whole buffer. */
  #reader(message, verb) {
    const { name, inherits, fields, isRequest } = message;
    const { isStrict } = this.#options;
    const cases = fields.flatMap((field) => this.#readCases(message, field));
    const unknown = isStrict
      ? `throw new CodecError(\`${name}: tag \${tag} is unknown\`);`
      : 'reader.skip(tag);';
    const loop = block('for (let tag = reader.next(); tag !== 0; tag = reader.next())', [
      ...block('switch (tag)', [...cases, 'default:', `  ${unknown}`]),
    ]);
    const isNested = verb === 'read';
    const create = isRequest ? 'createRequestReader' : 'createReader';
    const merges = isNested && isRequest;
    const earlier = merges ? `, earlier?: ${name}` : '';
    const parameter = isNested ? `reader: WireReader${earlier}` : 'bytes: Uint8Array';
    const parent =
      inherits.length > 0 ? `, parent: Pick<${name}, '${inherits.join("' | '")}'>` : '';
    return block(`function ${verb}${name}(${parameter}${parent}): ${this.#use(name)}`, [
      isNested ? 'const outer = reader.enter();' : `const reader = ${create}(bytes);`,
      ...fields.map((field) => this.#variable(field, merges)),
      ...(isStrict ? ['let seen = 0;'] : []),
      ...loop,
      ...(isNested ? ['reader.leave(outer);'] : []),
      ...this.#return(message),
    ]);
  }

  #return({ name, kind, inherits, fields }) {
    const properties = fields
      .filter((field) => !field.isOmitted)
      .map((field) => `${field.name}: ${this.#result(field)},`);
    properties.unshift(...inherits.map((one) => `${one}: parent.${one},`));
    if (kind) properties.unshift(`kind: '${kind}',`);
    const additions = fields
      .filter((field) => field.isOmitted)
      .map((field) => `if (${presenceOf(field)}) message.${field.name} = ${decodedOf(field)};`);
    if (additions.length === 0) return block('return', properties, '};');
    return [
      ...block(`const message: ${name} =`, properties, '};'),
      ...additions,
      'return message;',
    ];
  }

  #variable(field, merges) {
    const { kind, isRepeated, isOptional, decode } = field;
    const variable = variableOf(field);
    if (merges && (decode || field.oneof)) throw new Error(`${field.protoName} cannot be merged`);
    const earlier = `earlier?.${field.name}`;
    const initial = (zero) => (merges ? `${earlier} ?? ${zero}` : zero);
    if (isRepeated && decode) return `const ${variable}: ReturnType<typeof ${decode}>[] = [];`;
    const type = kinds[kind].type ?? this.#use(field.type);
    if (isRepeated) return `const ${variable}: ${type}[] = ${initial('[]')};`;
    if (isOptional || kind === 'message') {
      return `let ${variable}: ${type} | undefined${merges ? ` = ${earlier}` : ''};`;
    }
    const zero = kind === 'bytes' ? this.#use('noBytes') : kinds[kind].zero;
    return `let ${variable}: ${type} = ${initial(zero)};`;
  }

  #readCases({ name: messageName, isRequest }, field) {
    const { kind, max, number } = field;
    const variable = variableOf(field);
    const onTag = (wireType, lines) => [
      `case ${number * 8 + wireType}:`,
      ...indented([...lines, 'break;']),
    ];
    const { wireType, read } = kinds[kind];
    const named = isRequest && read?.startsWith('uint') ? `'${field.protoName}'` : '';
    const earlier = isRequest && !field.isRepeated ? `, ${variable}` : '';
    const value = read
      ? `reader.${read}(${named})`
      : `${this.#use(`read${field.type}`)}(reader${earlier})`;
    if (!field.isRepeated) {
      const once = this.#options.isStrict ? ['seen = seenOnce(seen, tag);'] : [];
      return onTag(wireType, [...once, `${variable} = ${value};`]);
    }
    const error = `\`${messageName}: more than \${${max}} ${field.protoName}\``;
    const limit = max ? [`if (${variable}.length === ${max}) throw new CodecError(${error});`] : [];
    const item = onTag(wireType, [...limit, `${variable}.push(${call(field.decode, value)});`]);
    if (!isPacked(field)) return item;
    return [...onTag(2, [`reader.packed(${variable});`]), ...(field.acceptsUnpacked ? item : [])];
  }

  #result(field) {
    const value = decodedOf(field);
    if (!field.decode && !field.zeroIsAbsent && field.isOptional) return value;
    if (mayBeAbsent(field)) return `${presenceOf(field)} ? ${value} : undefined`;
    if (field.kind !== 'message' || field.isRepeated) return value;
    return `${value} ?? ${this.#use(`decode${field.type}`)}(${this.#use('noBytes')})`;
  }

  /** Writes the fields. The caller begins and ends a nested message. */
  #writer({ name, fields }) {
    return block(
      `function write${name}(writer: WireWriter, message: ${this.#use(`${name}Input`)}): void`,
      fields.flatMap((field) => this.#writeField(field)),
    );
  }

  #writeField(field) {
    const { number } = field;
    const value = `message.${field.name}`;
    let lines;
    if (isPacked(field)) lines = [`writer.packed(${number}, ${value});`];
    else if (field.isRepeated) {
      lines = block(`for (const item of ${value})`, this.#writeValue(field, 'item', true));
    } else lines = this.#writeValue(field, value, field.isOptional && !field.zeroIsAbsent);
    return mayBeAbsent(field) ? block(`if (${value} !== undefined)`, lines) : lines;
  }

  #writeValue(field, source, writesZero) {
    const { kind, number, type } = field;
    const value = call(field.encode, source);
    if (kind !== 'message') {
      return [`writer.${kinds[kind].write}${writesZero ? 'Always' : ''}(${number}, ${value});`];
    }
    const nested = `${field.name}Fields`;
    return [
      `const ${nested} = ${value};`,
      `writer.begin(${number}, ${sizeEstimate(this.#message(type), nested, 2)});`,
      `${this.#use(`write${type}`)}(writer, ${nested});`,
      'writer.end();',
    ];
  }

  #encoder(message) {
    const { name } = message;
    return block(`function encode${name}(message: ${this.#use(`${name}Input`)}): Uint8Array`, [
      `const writer = createWriter(${sizeEstimate(message, 'message', 24)});`,
      `${this.#use(`write${name}`)}(writer, message);`,
      'return writer.finish();',
    ]);
  }
}

/** The suffix keeps a field's variable apart from `bytes`, `tag` and reserved words. */
function variableOf({ name }) {
  return `${name}$`;
}

/** The items of a list are converted as they are read. */
function decodedOf(field) {
  return call(field.isRepeated ? undefined : field.decode, variableOf(field));
}

function presenceOf(field) {
  const variable = variableOf(field);
  if (field.isRepeated) return `${variable}.length > 0`;
  return field.zeroIsAbsent ? variable : `${variable} !== undefined`;
}

/** A wrong estimate costs the writer a copy, and does not change its output. */
function sizeEstimate({ fields }, variable, bytesPerField) {
  const lengths = fields
    .filter((one) => /string|bytes/.test(one.kind) && !one.isRepeated && !one.encode)
    .map((one) =>
      mayBeAbsent(one)
        ? `(${variable}.${one.name}?.length ?? 0)`
        : `${variable}.${one.name}.length`,
    );
  return [bytesPerField * fields.length, ...lengths].join(' + ');
}

for (const [path, options] of Object.entries(codecModules)) {
  writeGenerated(join(packagesDirectory, path), new CodecModule(options).source());
}

// Writes the TypeScript types of the messages: what a caller may pass, and what a call returns.
import { typesOfMethods } from '../proto-types.mjs';
import { pathIn, telltaleOf } from './methods.mjs';
import { spelled } from './tooltips.mjs';

const scalars = {
  ...{ string: 'string', bytes: 'ResponseBytes', bool: 'boolean', double: 'number' },
  ...{ uint32: 'number', int32: 'number', sint32: 'number' },
  ...{ uint64: 'number', int64: 'number', sint64: 'number' },
};

function responseTypeOf({ type, kind, isDecimal, protoName }) {
  if (!type && !scalars[kind]) throw new Error(`${protoName}: ${kind} is not supported`);
  return type ?? (isDecimal ? 'string' : scalars[kind]);
}

const unionOf = (texts) => texts.map((text) => `'${text}'`).join(' | ');
const listOf = (type) => (type.includes('|') ? `(${type})[]` : `${type}[]`);

/** The cases of each oneof, by its property. */
function oneofsOf({ fields }) {
  const names = new Set(fields.flatMap((field) => field.oneof ?? []));
  return [...names].map((name) => [name, fields.filter(({ oneof }) => oneof === name)]);
}

export class MessageTypes {
  #all;
  #tooltip;
  #named;
  #inRequests;
  #inResponses;
  /** The messages whose value a request can leave out. */
  #omissible;

  /** The messages in `named` have a property for the name of each enum field's value. */
  constructor(all, methods, tooltip, named) {
    this.#all = all;
    this.#tooltip = tooltip;
    this.#named = named;
    const namesIn = (side) => {
      const roots = methods.map((method) => ({ request: method[side], response: method[side] }));
      return new Set(Object.values(typesOfMethods(all, roots)).flat());
    };
    this.#inRequests = namesIn('request');
    this.#inResponses = namesIn('response');
    this.#omissible = methods.map(({ response, row }) => {
      return all.messages.get(response).fields.find(({ name }) => name === row.omission?.list)
        ?.type;
    });
  }

  /** The type that a caller passes has the message's name, unless a response needs that name. */
  inputNameOf(name) {
    return this.#inResponses.has(this.#all.messages.get(name)) ? `${name}Input` : name;
  }

  /** Returns the names and sources of an enum's or a message's types. */
  declarationsOf(type) {
    const { name, values, fields } = type;
    const isInput = this.#inRequests.has(type);
    if (values !== undefined) {
      const input = `${name} | ${name}Name | keyof typeof ${name}`;
      return [
        [name, this.#enumSource(type)],
        [`${name}Name`, `export type ${name}Name = ${unionOf(values.map(spelled))};\n`],
        ...(isInput ? [[`${name}Input`, `export type ${name}Input = ${input};\n`]] : []),
      ];
    }
    const narrowed = isInput ? fields.filter(({ rules }) => rules.without) : [];
    return [
      ...(this.#inResponses.has(type) ? [[name, this.#responseSource(type)]] : []),
      ...(isInput ? [[this.inputNameOf(name), this.#inputSource(type)]] : []),
      ...narrowed.map((field) => this.#narrowedDeclaration(type, field)),
    ];
  }

  #enumSource(type) {
    const { name, values } = type;
    const member = (value) => `${this.#tooltip(value, '  ')}  ${value.name}: ${value.number},\n`;
    return `${this.#tooltip(type)}export const ${name} = {\n${values.map(member).join('')}} as const;
export type ${name} = (typeof ${name})[keyof typeof ${name}];\n`;
  }

  #responseSource(message) {
    const plain = (field) => {
      const type = `${responseTypeOf(field)}${field.isRepeated ? '[]' : ''}`;
      const mark = field.isDeclaredOptional ? '?' : '';
      const declared = `${mark}: ${type}${field.isOptional ? ' | undefined' : ''}`;
      return `  ${field.name}${declared};\n${this.#nameSource(field, message)}`;
    };
    const oneof = ([name, cases]) =>
      `  ${name}:${this.#casesSource(cases, responseTypeOf)}\n    | undefined;\n`;
    const comment = 'Present if the request has left out the value, which only looks empty.';
    const mark = `${this.#tooltip({ comment }, '  ')}  isValueOmitted?: true;\n`;
    const body = this.#bodySource(
      message,
      plain,
      oneof,
      this.#omissible.includes(message.name) ? mark : '',
    );
    return `${this.#tooltip(message)}export interface ${message.name} ${body}\n`;
  }

  #inputSource(message) {
    const typeOf = (field) => this.#inputTypeOf(message, field);
    const property = (name, { rules }, type) =>
      rules.required ? `  ${name}:${type};\n` : `  ${name}?:${type} | undefined;\n`;
    const wholeTypeOf = (field) =>
      field.isRepeated ? `readonly ${listOf(typeOf(field))}` : typeOf(field);
    const plain = (field) => property(field.name, field, ` ${wholeTypeOf(field)}`);
    const oneof = ([name, cases]) => property(name, cases[0], this.#casesSource(cases, typeOf));
    const body = this.#bodySource(message, plain, oneof, this.#telltaleSource(message));
    const name = this.inputNameOf(message.name);
    const choices = message.fields
      .filter(({ rules }) => rules.alternative)
      .map((field) => `\n  | { ${field.name}: ${wholeTypeOf(field)} }`);
    const declared =
      choices.length > 0
        ? `type ${name} = ${body} & (${choices.join('')}\n);`
        : `interface ${name} ${body}`;
    return `${this.#tooltip(message)}export ${declared}\n`;
  }

  /** TypeScript finds unknown properties only in an object literal. */
  #telltaleSource(message) {
    const telltale = telltaleOf(this.#all.messages, message);
    if (telltale === undefined) return '';
    const comment = `A ${message.rules.resembles} is not a request. Pass only the fields that you need.`;
    return `${this.#tooltip({ comment }, '  ')}  ${telltale}?: never;\n`;
  }

  #inputTypeOf(message, field) {
    if (field.rules.without) return this.#narrowedDeclaration(message, field)[0];
    if (field.kind === 'message') return this.inputNameOf(field.type);
    if (field.kind === 'enum') return `${field.type}Input`;
    return field.kind === 'bytes' ? 'string | Uint8Array' : responseTypeOf(field);
  }

  /** The type of a field that accepts only a part of its message. */
  #narrowedDeclaration(message, field) {
    const name = `${message.name}${field.name.replace(/^./, (first) => first.toUpperCase())}`;
    const paths = field.rules.without.split(',');
    const omitted = unionOf(paths.map((path) => pathIn(this.#all.messages, field.type, path)));
    const base = `Omit<${this.inputNameOf(field.type)}, ${omitted}>`;
    return [name, `${this.#tooltip(field)}export interface ${name} extends ${base} {}\n`];
  }

  #casesSource(cases, typeOf) {
    return cases.map((one) => `\n    | { $case: '${one.name}'; value: ${typeOf(one)} }`).join('');
  }

  #bodySource(message, plain, oneof, added) {
    const properties = [
      ...message.fields.flatMap((one) => (one.oneof ? [] : this.#tooltip(one, '  ') + plain(one))),
      ...oneofsOf(message).map(oneof),
    ];
    return `{\n${properties.join('')}${added}}`;
  }

  /** The property that has the name of an enum field's value. */
  #nameSource(field, message) {
    if (field.kind !== 'enum' || !this.#named.has(message)) return '';
    const name = `${field.name}Name`;
    if (field.isRepeated || message.fields.some((other) => other.name === name)) {
      throw new Error(`${name} cannot be added for the enum field ${field.name}`);
    }
    const comment = `The name of \`${field.name}\`. It is not enumerable, so copies and JSON lack it.`;
    return `${this.#tooltip({ comment }, '  ')}  readonly ${name}?: ${field.type}Name | undefined;\n`;
  }
}

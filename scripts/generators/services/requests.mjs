// Turns a call's request fields and its `run` text into a message and a template.
import { parseSyntax } from '../../../packages/client/dist/commands/typed/syntax.js';
import { commandNamed } from '../../../packages/redis/commands/dist/index.js';

/** The fields of the messages that requests contain, in the order of a command's arguments. */
const parts = {
  Field: [
    { number: 1, name: 'name', type: 'bytes' },
    { number: 2, name: 'value', type: 'bytes' },
  ],
  ScoredMember: [
    { number: 2, name: 'score', type: 'double', rules: ['allows_zero'] },
    { number: 1, name: 'member', type: 'bytes' },
  ],
};

/** Responses declare these messages, so their fields get the markers for requests from here. */
export function markersOfPart(message, name) {
  const part = parts[message]?.find((field) => field.name === name);
  return part && { isRequired: true, rules: part.rules };
}

/** The fields that many calls share have fixed numbers, above those of a call's own fields. */
const pageFields = (paging) => [
  {
    number: 12,
    declaration: 'uint32 page_size',
    comment:
      paging === 'cursor'
        ? "Up to 10,000. Lower it if a page of large values exceeds the client's limit."
        : 'The most to return, up to 10,000. Large values make a page shorter.',
    fallback: '100',
    rules: ['nonzero'],
  },
  {
    number: 13,
    declaration: 'string page_token',
    comment: "The previous response's `next_page_token`. Keep the other fields the same.",
  },
];
const database = {
  number: 14,
  declaration: 'uint32 database',
  comment: 'From 0 to 15.',
  rules: ['allows_zero'],
};

function fieldOf({ declaration, comment, ...options }, index) {
  const [name, type, label] = declaration.split(' ').reverse();
  const { isRequired, requiredUnless, fallback, excludes } = options;
  const sentences = [
    isRequired && 'Required.',
    requiredUnless && `Required unless \`${requiredUnless}\` is set.`,
    comment,
    excludes && `Cannot be combined with \`${excludes}\`.`,
    fallback && `Default: \`${fallback}\`.`,
  ];
  return {
    number: index + 1,
    name,
    label,
    ...(type in parts ? { type: parts[type], message: type } : { type }),
    ...options,
    comment: sentences.filter(Boolean).join(' '),
  };
}

export function requestOf({ request, paging }, { keys }) {
  const usesKeys = keys.first > 0 || keys.find !== undefined;
  const shared = [...(paging ? pageFields(paging) : []), ...(usesKeys ? [database] : [])];
  return [...request, ...shared].map(fieldOf);
}

function stepOf(node) {
  if (node.kind === 'group') {
    const choices = node.choices.map((nodes) => {
      const steps = nodes.map(stepOf);
      const when = steps.find((step) => step.field)?.field;
      return { when, steps: steps.filter((step) => step.as !== 'test') };
    });
    return node.isOptional ? { choices } : { choices, isRequired: true };
  }
  const [, mark, field] = /^([#(?]?)([a-z_]+)$/.exec(node.text) ?? [];
  return field ? { field, as: { '#': 'count', '(': 'exclusive', '?': 'test' }[mark] } : node.text;
}

export const templateOf = ({ run }) => parseSyntax(run)[0].map(stepOf);

/** The commands that a call can run. Throws if it has a keyword that none of them takes. */
export function commandsOf(call) {
  const [first] = templateOf(call);
  const isWord = (step) => typeof step === 'string';
  const names = first.choices?.map(({ steps }) => steps.find(isWord)).reverse() ?? [first];
  const commands = names.map(commandNamed);
  const known = commands.flatMap((one) => `${one?.name.toUpperCase()} ${one?.syntax}`.split(/\W/));
  const unknown = call.run.match(/\b[A-Z_]+\b/g).find((word) => !known.includes(word));
  if (unknown) throw new Error(`${call.run}: the command table has no ${unknown}`);
  return commands;
}

// Turns the comments of the protos into those of the generated client.

import { camelCase } from '../proto-markers.mjs';
import { doc } from '../proto-types.mjs';
import { wrapped } from '../type-text.mjs';

/** Such a paragraph tells stock clients to do what the generated client does for its caller. */
const FOR_STOCK_CLIENTS = /^On the wire\b/;

/** An enum value's name, spelled as in the configuration: `volatile-lru`. */
export const spelled = ({ name }) => name.toLowerCase().replaceAll('_', '-');

/** Returns a function that writes a declaration's doc comment, with further paragraphs. */
export function tooltipsFor({ messages, enums }) {
  const fields = [...messages.values()].flatMap((message) => message.fields);
  const names = new Map([
    ...fields.map(({ protoName }) => [protoName, camelCase(protoName)]),
    ...[...enums.values()].flatMap(({ name, values }) =>
      values.map((value) => [value.protoName, `${name}.${value.name}`]),
    ),
  ]);
  // A setting, such as cache.max_bytes, keeps its spelling.
  const translated = (text) =>
    text.replace(/(?<!\b[a-z_]+\.)\b\w+_\w+/g, (word) => names.get(word) ?? word);
  return ({ comment }, indent = '', added = []) => {
    const own = comment.split(/\n\s*\n/).map((text) => text.trim().replace(/\s+/g, ' '));
    const paragraphs = [...own.filter((text) => text && !FOR_STOCK_CLIENTS.test(text)), ...added];
    const lines = paragraphs.map((text) => wrapped(translated(text), 96 - indent.length));
    return doc({ comment: lines.map((one) => one.join('\n')).join('\n\n') }, indent);
  };
}

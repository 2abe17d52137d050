/** Indents JSON token by token. Parsing it would round large numbers and drop duplicate names. */

interface JsonToken {
  readonly kind: 'name' | 'string' | 'literal' | 'syntax';
  readonly text: string;
}

const INDENT_LEVELS_MAX = 32;

/** Returns undefined unless the text is JSON. */
export function indentedJson(text: string): JsonToken[] | undefined {
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  const words =
    text.match(/"[^"\\]*(?:\\.[^"\\]*)*"|\[\s*\]|\{\s*\}|[{}[\],:]|[^\s{}[\],:]+/g) ?? [];
  let depth = 0;
  const newLine = (change: number): string => {
    depth += change;
    return `\n${'  '.repeat(Math.min(depth, INDENT_LEVELS_MAX))}`;
  };
  return words.map((word, at): JsonToken => {
    if (word.startsWith('"'))
      return { kind: words[at + 1] === ':' ? 'name' : 'string', text: word };
    if (word === '{' || word === '[') return { kind: 'syntax', text: word + newLine(1) };
    if (word === '}' || word === ']') return { kind: 'syntax', text: newLine(-1) + word };
    if (word === ',') return { kind: 'syntax', text: word + newLine(0) };
    if (word === ':') return { kind: 'syntax', text: ': ' };
    return { kind: /^[[{]/.test(word) ? 'syntax' : 'literal', text: word.replace(/\s/g, '') };
  });
}

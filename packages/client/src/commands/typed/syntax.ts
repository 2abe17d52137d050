/**
 * Parses a command's syntax, as in `key [NX | XX] <LEFT | RIGHT> member [member ...]`. Brackets
 * enclose what is optional, angle brackets a required choice, and `...` repeats its bracket.
 */

export type SyntaxNode =
  | { readonly kind: 'token' | 'argument'; readonly text: string }
  | SyntaxGroup;

export interface SyntaxGroup {
  readonly kind: 'group';
  readonly isOptional: boolean;
  readonly isRepeated: boolean;
  readonly choices: readonly (readonly SyntaxNode[])[];
}

const CLOSERS: Readonly<Record<string, string>> = { '[': ']', '<': '>' };

/** Returns one sequence per subcommand, or a single one. Throws if the syntax is malformed. */
export function parseSyntax(syntax: string): SyntaxGroup['choices'] {
  const words = syntax.match(/[[\]<>|]|[^\s[\]<>|]+/g) ?? [];
  const readGroup = (closer: string | undefined): SyntaxGroup => {
    const choices: SyntaxNode[][] = [[]];
    let isRepeated = false;
    for (let word = words.shift(); word !== closer; word = words.shift()) {
      if (word === undefined || word === ']' || word === '>') {
        throw new Error(`the brackets of "${syntax}" do not match`);
      }
      const nodes = choices.at(-1)!;
      if (word === '|') choices.push([]);
      else if (word === '...') isRepeated = true;
      else if (word === '[' || word === '<') nodes.push(readGroup(CLOSERS[word]));
      else nodes.push({ kind: /^[a-z]/.test(word) ? 'argument' : 'token', text: word });
    }
    return { kind: 'group', isOptional: closer === ']', isRepeated, choices };
  };
  return readGroup(undefined).choices;
}

/** Reads and writes the YAML, or JSON, of configuration files, variables and access policies. */
import {
  checkYamlDepth,
  isPrintable,
  parseJson,
  printable,
  TextInputError,
  yamlError,
} from '@cashe/codec';
import {
  Document,
  Lexer,
  LineCounter,
  Parser,
  parseDocument,
  type ToStringOptions,
  visit,
} from 'yaml';

const errorsMax = 20;

interface ParsedYaml {
  readonly document: Document;
  /** Syntax errors. `document` is usable only if this is empty. */
  readonly errors: readonly TextInputError[];
}

/** Parses YAML or JSON. A `*.json` file must be strict JSON, so that other programs can read it. */
export function parseYaml(
  content: string,
  file = '',
  lineCounter: LineCounter = new LineCounter(),
): ParsedYaml {
  // A lone CR ends a line in YAML, but the parser does not treat it so.
  const text = content.replaceAll(/\r(?!\n)/g, '\n');
  const isJson = /\.json$/i.test(file);
  const fatal =
    (isJson ? errorOf(() => parseJson(text)) : undefined) ??
    errorOf(() => checkYamlDepth(text, { Lexer, Parser }));
  if (fatal !== undefined) return { document: new Document(), errors: [fatal] };
  const document = parseDocument(text, { lineCounter, prettyErrors: false });
  const format = /^\s*[[{]/.test(text) ? 'YAML or JSON' : 'YAML';
  const problems = [...document.errors, ...document.warnings].slice(0, errorsMax);
  const errors = problems.map(({ code, message, pos }) => {
    const { line } = lineCounter.linePos(pos[0]);
    if (code === 'DUPLICATE_KEY') return new TextInputError(message, line);
    const source = text.slice(lineCounter.lineStarts[line - 1], lineCounter.lineStarts[line]);
    const hint = source.includes('\u00a0') ? ' (the line has a no-break space)' : '';
    return new TextInputError(`is not ${format}: ${yamlError(message)}${hint}`, line);
  });
  return { document, errors };
}

/** YAML in which strings with control characters are quoted and escaped. */
export function printableYaml(value: unknown, options: ToStringOptions = {}): string {
  const document = new Document(value);
  visit(document, {
    Scalar: (_key, node) => {
      if (typeof node.value === 'string' && !isPrintable(node.value)) node.type = 'QUOTE_DOUBLE';
    },
  });
  return printable(document.toString({ ...options, doubleQuotedAsJSON: true }), '\n');
}

function errorOf(check: () => void): TextInputError | undefined {
  try {
    check();
    return undefined;
  } catch (error) {
    if (error instanceof TextInputError) return error;
    throw error;
  }
}

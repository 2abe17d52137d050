/** A parsed YAML or JSON file, with lookup of values and line numbers by path. */
import { type TextInputError, yamlError } from '@cashe/codec';
import { type Document, isMap, isNode, isScalar, LineCounter } from 'yaml';
import { ConfigError, type ConfigPlace, show } from './errors.js';
import { parseYaml } from './yaml-text.js';

type Path = readonly PropertyKey[];

export interface Pair {
  readonly name: string;
  readonly line: number | undefined;
}

export class Tree {
  readonly file: string;
  readonly #content: string;
  readonly #lines: LineCounter = new LineCounter();
  readonly #document: Document;
  readonly #syntaxErrors: readonly TextInputError[];

  constructor(content: string, file: string) {
    this.file = file;
    this.#content = content;
    const { document, errors } = parseYaml(content, file, this.#lines);
    this.#document = document;
    this.#syntaxErrors = errors;
  }

  syntaxErrors(): ConfigError[] {
    if (this.#content.trim() === '') {
      return [this.error('', undefined, 'is empty; add an option or start without a config file')];
    }
    return this.#syntaxErrors.map(({ line, message }) => this.error('', line, message));
  }

  /** The keys of the map at `path`. An empty section, such as a bare `cache:`, is valid. */
  pairs(path: Path, errors: ConfigError[]): readonly Pair[] {
    const node = path.length === 0 ? this.#document.contents : this.#document.getIn(path, true);
    const key = path.join('.');
    if (node === undefined || node === null || (isScalar(node) && node.value === null)) return [];
    if (!isMap(node)) {
      const line = isNode(node) ? this.#lineAt(node.range?.[0]) : undefined;
      errors.push(this.error(key, line, 'must be a map of keys to values'));
      return [];
    }
    return node.items.flatMap((pair): Pair[] => {
      const name = isScalar(pair.key) ? pair.key : undefined;
      const line = this.#lineAt(name?.range?.[0]);
      if (typeof name?.value === 'string') return [{ name: name.value, line }];
      errors.push(this.error(key, line, `has a key that is not a string: ${show(name?.value)}`));
      return [];
    });
  }

  isMap(path: Path): boolean {
    return isMap(this.#document.getIn(path, true));
  }

  has(path: Path): boolean {
    return this.#document.hasIn(path);
  }

  /** The plain value at `path`, or null if there is none. Throws ConfigError. */
  value(path: Path, key: string): unknown {
    try {
      const node = this.#document.getIn(path, true);
      // This throws on an unresolved YAML alias or on excessive alias expansion.
      return (
        (isNode(node) ? node.toJS(this.#document, { maxAliasCount: aliasesMax }) : node) ?? null
      );
    } catch (error) {
      throw this.error(key, this.line(path), yamlError((error as Error).message));
    }
  }

  /** The line of the YAML node at `path`, or of its nearest ancestor if it is missing. */
  line(path: Path): number | undefined {
    for (let depth = path.length; depth > 0; depth -= 1) {
      const node = this.#document.getIn(path.slice(0, depth), true);
      if (isNode(node) && node.range) return this.#lineAt(node.range[0]);
    }
    return undefined;
  }

  place(path: Path): { readonly file: string; readonly line?: number } {
    const line = this.line(path);
    return line === undefined ? { file: this.file } : { file: this.file, line };
  }

  error(key: string, line: number | undefined, what: string): ConfigError {
    const place: ConfigPlace = { key, file: this.file };
    return new ConfigError(line === undefined ? place : { ...place, line }, what);
  }

  #lineAt(offset: number | undefined): number | undefined {
    return offset === undefined ? undefined : this.#lines.linePos(offset).line;
  }
}

const aliasesMax = 16;

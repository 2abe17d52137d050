/**
 * Finds the code that a mutant replaces by text search, so that mutants keep working when files are
 * moved or reformatted.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Exchange, Mutant } from './mutant.js';

export interface SourceFile {
  /** Relative to the repository root. */
  readonly path: string;
  readonly text: string;
}

/** A mutant's code was not found or is ambiguous. Update the mutant to match the current source. */
export class PlaceError extends Error {
  override readonly name = 'PlaceError';
}

/** The folders of all workspaces, relative to `root`. */
export function workspacesOf(root: string): string[] {
  const foldersIn = (parent: string): string[] =>
    readdirSync(join(root, parent), { withFileTypes: true })
      .filter((entry) => entry.isDirectory() && entry.name !== 'node_modules')
      .map(({ name }) => join(parent, name));
  const hasManifest = (folder: string): boolean => existsSync(join(root, folder, 'package.json'));
  // A folder without a manifest is a group of packages.
  return ['packages', 'tools']
    .flatMap(foldersIn)
    .flatMap((folder) => (hasManifest(folder) ? [folder] : foldersIn(folder).filter(hasManifest)));
}

/** All sources except the simulator's, which contain the text of every mutant. */
export function readSources(root: string): SourceFile[] {
  const folders = workspacesOf(root).filter((folder) => basename(folder) !== 'simulator');
  return folders.flatMap((folder) => filesIn(root, join(folder, 'src'), '.ts'));
}

export function readTests(root: string): SourceFile[] {
  const folders = workspacesOf(root).map((folder) => join(folder, 'test'));
  return [...folders, 'test'].flatMap((folder) => filesIn(root, folder, '.test.ts'));
}

function filesIn(root: string, folder: string, ending: string): SourceFile[] {
  if (!existsSync(join(root, folder))) return [];
  return readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith(ending))
    .map((file) => join(folder, file))
    .map((path) => ({ path, text: readFileSync(join(root, path), 'utf8') }));
}

/** Returns the files that the mutant changes, with the mutation applied. */
export function mutated(sources: readonly SourceFile[], mutant: Mutant): readonly SourceFile[] {
  const { name, also } = mutant;
  const first = exchanged(sources, name, mutant);
  if (also === undefined) return [first];
  const rest = sources.map((source) => (source.path === first.path ? first : source));
  const second = exchanged(rest, name, also);
  return second.path === first.path ? [second] : [first, second];
}

function exchanged(
  sources: readonly SourceFile[],
  name: string,
  { find, put }: Exchange,
): SourceFile {
  const pattern = patternOf(find);
  const places = sources
    .filter(({ text }) => text.search(pattern) >= 0)
    .flatMap((source) => Array.from(source.text.matchAll(pattern), (match) => ({ source, match })));
  const [place] = places;
  if (place === undefined) {
    throw new PlaceError(`mutant ${name}: code not found in any source file: ${find}`);
  }
  if (places.length > 1) {
    const files = places.map(({ source }) => source.path).join(', ');
    throw new PlaceError(`mutant ${name}: code matches ${places.length} places: ${files}`);
  }
  const { source, match } = place;
  const end = match.index + match[0].length;
  const text = source.text.slice(0, match.index) + put + source.text.slice(end);
  return { path: source.path, text };
}

function patternOf(code: string): RegExp {
  const words = code.trim().split(/\s+/);
  return new RegExp(
    words.map((word) => word.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')).join('\\s+'),
    'g',
  );
}

/** Extracts links, anchors and code blocks from the repository's Markdown pages. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export const root: string = join(__dirname, '../..');

const fence = /^ *```(\w*)\n(.*?)^ *```$/gms;

export function readPage(path: string): string {
  return readFileSync(join(root, path), 'utf8');
}

/** The targets of inline links, images and reference definitions, outside of code. */
export function linkTargets(page: string): string[] {
  const prose = page.replace(fence, '').replace(/`[^`\n]*`/g, '');
  const links = prose.matchAll(/\]\(([^)\s]+)[^)]*\)|^\[[^\]]+\]: +(\S+)/gm);
  return Array.from(links, ([, inline, reference]) => inline ?? reference ?? '');
}

/** The anchors that GitHub derives from the headings; repeated headings get a numeric suffix. */
export function anchors(page: string): string[] {
  const counts = new Map<string, number>();
  return Array.from(page.replace(fence, '').matchAll(/^#{1,6} (.+)$/gm), ([, heading = '']) => {
    const slug = heading
      .replace(/\]\([^)]*\)/g, '')
      .toLowerCase()
      .replace(/[^\p{L}\p{N}_\- ]/gu, '')
      .replaceAll(' ', '-');
    const count = counts.get(slug) ?? 0;
    counts.set(slug, count + 1);
    return count === 0 ? slug : `${slug}-${count}`;
  });
}

export interface CodeBlock {
  readonly language: string;
  readonly code: string;
  readonly line: number;
  /** The anchor of the last heading before the block. */
  readonly section: string;
  /** False if the block follows a comment `<!-- not run: REASON -->`. */
  readonly isRunnable: boolean;
}

export function codeBlocks(page: string): CodeBlock[] {
  return Array.from(page.matchAll(fence), ({ 1: language = '', 2: code = '', index }) => ({
    language,
    code,
    line: page.slice(0, index).split('\n').length,
    section: anchors(page.slice(0, index)).at(-1) ?? '',
    isRunnable: !/<!-- not run: .+ -->\s*$/.test(page.slice(0, index)),
  }));
}

export interface ShellCommand {
  readonly command: string;
  /** Matches the printed output, in which `…` stands for any text. */
  readonly output: RegExp;
}

/** Parses a `console` block: `$` starts a command, `>` continues it, and the rest is its output. */
export function shellCommands(code: string): ShellCommand[] {
  const parts = code.matchAll(/^\$ (.*\n(?:> .*\n)*)((?:(?!\$ ).*\n)*)/gm);
  return Array.from(parts, ([, command = '', output = '']) => {
    const escaped = output.trimEnd().replace(/[.*+?^${}()|[\]\\]/g, '\\$&');
    return {
      command: command.replace(/^> /gm, '').trimEnd(),
      output: new RegExp(`^${escaped.replaceAll('…', '.*?')}$`, 's'),
    };
  });
}

/**
 * Generates the option reference (docs/reference/configuration.md) and the example configuration
 * file.
 */
import { variableOf } from './environment.js';
import { defaultText, type OptionSpec } from './option.js';
import { yamlText } from './print.js';
import { type OptionKey, optionKeys, optionSpecs, sectionOf, sectionTitles } from './schema.js';

/** One table per section, in Markdown. */
export function referenceMarkdown(): string {
  return [...sectionTitles].map(([section, title]) => sectionTable(section, title)).join('\n');
}

function keysOf(section: string): readonly OptionKey[] {
  return optionKeys.filter((key) => sectionOf(key) === section);
}

function sectionTable(section: string, title: string): string {
  const rows = keysOf(section).map((key) => {
    const spec: OptionSpec<unknown> = optionSpecs[key];
    const cells = [`\`${key}\``, flagCell(spec), defaultText(spec), meaning(spec)];
    return `| ${cells.map(cell).join(' | ')} |`;
  });
  const head = ['| option | flag | default | |', '|---|---|---|---|'];
  return [`### ${title}`, '', ...head, ...rows, ''].join('\n');
}

function flagCell({ flag }: OptionSpec<unknown>): string {
  if (flag === undefined) return '';
  const words = flag.argument === undefined ? flag.name : `${flag.name} ${flag.argument}`;
  return flag.repeatable === true ? `\`${words}\`, repeatable` : `\`${words}\``;
}

function meaning({ help, aliases = [], replicated }: OptionSpec<unknown>): string {
  const names = aliases.map(({ key }) => `\`${key}\``).join(', ');
  const also = names === '' ? '' : ` (also ${names})`;
  return `${help}${replicated === true ? `; ${replicatedNote}` : ''}${also}`;
}

const replicatedNote = 'replicated';

/** Escapes a Markdown table cell: `|` everywhere, and `<` outside code spans. */
function cell(text: string): string {
  const parts = text.replaceAll('|', '\\|').split('`');
  return parts
    .map((part, index) => (index % 2 === 1 ? part : part.replaceAll('<', '&lt;')))
    .join('`');
}

/** A config file with every option. Options that have no constant default are commented out. */
export function exampleYaml(): string {
  const intro = [
    'Every node option, printed by `cashe config example`. Options with a default show that value;',
    'the rest are commented out. Flags override the environment, which overrides this file.',
    'Unknown keys are rejected. A replicated option belongs to the whole cluster: a node applies',
    'it at the bootstrap, and when it has changed since its previous start.',
  ];
  const sections = [...sectionTitles.keys()].map((section) => {
    const options = keysOf(section).flatMap((key) => exampleLines(key));
    return [`${section}:`, ...options].join('\n');
  });
  return `${intro.map((line) => `# ${line}`).join('\n')}\n\n${sections.join('\n\n')}\n`;
}

function exampleLines(key: OptionKey): readonly string[] {
  const spec: OptionSpec<unknown> = optionSpecs[key];
  const { flag, help, fallback, example, replicated } = spec;
  const names = [...(flag === undefined ? [] : [flag.name]), variableOf(key)].join(', ');
  const note = replicated === true ? `; ${replicatedNote}` : '';
  const words = spec.defaultText ?? (fallback === undefined ? 'none' : undefined);
  const ending = words === undefined ? '.' : `. Default: ${words}.`;
  const comment = wrapped(`${names}: ${help}${note}${ending}`, '  # ');
  const name = key.slice(sectionOf(key).length + 1);
  // Prefer the example if there is one, because a default such as an empty list shows no syntax.
  if (fallback !== undefined && example === undefined) {
    const value = spec.format === undefined ? fallback : spec.format(fallback);
    return [...comment, `  ${name}: ${yamlText(value)}`];
  }
  const specified = `${name}: ${example}`.replace(/ \n/, '\n').split('\n');
  const lines = specified.map((line, index) => `  # ${index === 0 ? line : line.slice(2)}`);
  return [...comment, ...lines];
}

const columnsMax = 98;

/** Breaks a text into lines that each start with `prefix`. */
export function wrapped(text: string, prefix: string): readonly string[] {
  const lines: string[] = [];
  let line = '';
  for (const word of text.split(' ')) {
    if (line !== '' && prefix.length + line.length + 1 + word.length > columnsMax) {
      lines.push(prefix + line);
      line = word;
    } else line = line === '' ? word : `${line} ${word}`;
  }
  return [...lines, prefix + line];
}

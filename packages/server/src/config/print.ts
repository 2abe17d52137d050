/** Formats the effective configuration, with each value's source, for `cashe config print`. */
import type { Effective } from './effective.js';
import { defaultText, type OptionSpec } from './option.js';
import type { Origin } from './resolve.js';
import { type OptionKey, optionSpecs, sectionOf } from './schema.js';
import { printableYaml } from './yaml-text.js';

/** Returns a valid config file, with each value's source in a trailing comment. */
export function effectiveYaml(values: readonly Effective[]): string {
  const lines: string[] = [];
  let section = '';
  for (const { key, value, isMinimum, origin } of values) {
    if (sectionOf(key) !== section) {
      section = sectionOf(key);
      lines.push(`${section}:`);
    }
    const name = key.slice(section.length + 1);
    const where = origin === undefined ? 'default' : originText(origin, key);
    if (value === undefined || isMinimum)
      lines.push(`  # ${name}: (default: ${unsetText(optionSpecs[key])})`);
    else lines.push(`${`  ${name}: ${yamlText(value)}`.padEnd(valueColumns)} # ${where}`);
  }
  return `${lines.join('\n')}\n`;
}

const valueColumns = 36;

/** Formats a value as single-line YAML. */
export function yamlText(value: unknown): string {
  const oneLine = { blockQuote: false, collectionStyle: 'flow', lineWidth: 0 } as const;
  return printableYaml(value, oneLine).trimEnd();
}

function unsetText(spec: OptionSpec<unknown>): string {
  return spec.replicated === true ? `${defaultText(spec)} at bootstrap` : defaultText(spec);
}

/**
 * Describes a value's source, such as `flag --id`, `environment CASHE_NODE_ID` or `cashe.yaml:3`.
 */
function originText({ from, key: name, file, line }: Origin, key: OptionKey): string {
  if (file === undefined) return `${from} ${name}`;
  const place = line === undefined ? file : `${file}:${line}`;
  return name === key ? place : `${place} ${name}`;
}

/** Returns a JSON object that maps each option to its value and source. */
export function effectiveJson(values: readonly Effective[]): string {
  const entries = values.map(({ key, value, origin }) => {
    const { from = 'default', key: name, ...place } = origin ?? {};
    const as = name === undefined || name === key ? {} : { as: name };
    return [key, { value: value ?? null, from, ...as, ...place }];
  });
  return `${JSON.stringify(Object.fromEntries(entries), undefined, 2)}\n`;
}

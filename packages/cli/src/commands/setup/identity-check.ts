/** Checks certificates against the `tls.identities` of a cluster's directory. */
import { join } from 'node:path';
import { mayActAsNode, type NamedCertificate } from '@cashe/codec';
import { BUILT_IN_RULES, examineConfig, optionSpecs, readConfigText } from '@cashe/server/config';
import { mismatchText, principalOf } from '@cashe/server/operator';
import { readCertificates } from './authority.js';
import type { Wanted } from './certificates.js';

/** Returns a line for each certificate that the nodes would reject. */
export function identityWarnings(directory: string, all: readonly Wanted[]): string {
  const configFile = join(directory, 'cashe.yaml');
  const rules = rulesIn(configFile);
  if (rules === undefined) return '';
  const lines = all.flatMap(({ file, principal }) => {
    const certificate = certificateIn(file);
    if (certificate === undefined) return [];
    const found = principalOf(certificate, rules);
    const [kind, name = ''] = principal.split('/');
    if (kind === 'node' ? mayActAsNode(found, name) : found?.startsWith(`${kind}/`)) return [];
    const mismatch = mismatchText(certificate, rules, principal);
    return `Warning: ${file} does not work with ${configFile}: ${mismatch}\n`;
  });
  return lines.join('');
}

/** `cashe cert` needs no configuration, so it ignores an unusable one. */
function rulesIn(configFile: string): readonly string[] | undefined {
  try {
    const { source } = examineConfig(readConfigText(configFile), configFile);
    const given = source.get('tls.identities')?.value;
    const rules = optionSpecs['tls.identities'].schema.safeParse(given).data;
    return rules?.[0] === BUILT_IN_RULES ? undefined : rules;
  } catch {
    return undefined;
  }
}

function certificateIn(file: string): NamedCertificate | undefined {
  try {
    return readCertificates(file)[0]?.toLegacyObject();
  } catch {
    // The file is missing, or a placeholder that the operator replaces on the host.
    return undefined;
  }
}

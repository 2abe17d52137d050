/** The rules of `tls.identities`, which map the names of certificates to principals. */
import {
  ANY_NODE,
  certificateNames,
  identifyingNames,
  matchCertificateName,
  NAME_PLACEHOLDER,
  type NamedCertificate,
  printable,
} from '@cashe/codec';

/** Each rule is `PRINCIPAL=TYPE:NAME`, such as `node/<name>=dns:<name>.cache.example.com`. */
export type IdentityRules = readonly string[];

/** These apply if `tls.identities` is not set. */
const builtInRules: IdentityRules = ['node', 'admin', 'client'].map(
  (kind) => `${kind}/<name>=uri:spiffe://cashe/${kind}/<name>`,
);

const principalPattern = /^(?:node|admin|client)\/(?!\.\.?$)[\w.-]{1,64}$/;
/** These keep a rejection small enough for a gRPC status. */
const LISTED_MAX = 6;
const NAME_LENGTH_MAX = 260;

export const NO_RULE_TEXT = 'the certificate matches no rule of tls.identities';

/** A handshake does not show who is connecting, so a suggested rule may have a placeholder. */
const placeholderNotes: ReadonlyMap<string, string> = new Map([
  ['client/NAME', 'for a node or an admin, write node/ID or admin/NAME in place of client/NAME'],
  ['node/ID', 'replace ID with the id of that node'],
]);

/** Returns undefined unless the rules give the certificate exactly one principal. */
export function principalOf(
  certificate: NamedCertificate,
  rules: IdentityRules = builtInRules,
): string | undefined {
  const principals = principalsOf(identifyingNames(certificate), rules);
  return principals.length === 1 ? principals[0] : undefined;
}

/** Returns a rule without a placeholder that gives the certificate the principal that it has. */
export function exactRuleOf(
  certificate: NamedCertificate,
  rules: IdentityRules = builtInRules,
): string | undefined {
  return identifyingNames(certificate)
    .flatMap((name) => principalsOf([name], rules).map((principal) => `${principal}=${name}`))
    .at(0);
}

export function ruleAdvice(rule: string): string {
  return `the rule ${printable(JSON.stringify(rule))} would accept it`;
}

function principalsOf(names: readonly string[], rules: IdentityRules): readonly string[] {
  const principals = new Set<string>();
  for (const [template, pattern] of rules.map(sidesOf)) {
    for (const name of names) {
      const label = matchCertificateName(pattern, name);
      if (label !== undefined) principals.add(template.replace(NAME_PLACEHOLDER, label));
    }
  }
  return [...principals].filter(isPrincipal);
}

function isPrincipal(text: string): boolean {
  return text === ANY_NODE || principalPattern.test(text);
}

function sidesOf(rule: string): readonly [principal: string, pattern: string] {
  const at = rule.indexOf('=');
  return at < 0 ? [rule, ''] : [rule.slice(0, at), rule.slice(at + 1)];
}

/** Returns what is wrong with a rule, by itself or beside `others`. */
export function ruleError(rule: string, others: IdentityRules = []): string | undefined {
  const [principal, pattern] = sidesOf(rule);
  if (!/^(?:dns|uri|cn):./.test(pattern)) {
    return 'must be PRINCIPAL=dns:NAME, PRINCIPAL=uri:URI or PRINCIPAL=cn:NAME';
  }
  if (!isPrincipal(principal.replace(NAME_PLACEHOLDER, 'x'))) {
    return (
      'must start with node/*, or with node/, client/ or admin/ ' +
      'and 1 to 64 of A-Z a-z 0-9 . _ -'
    );
  }
  const name = pattern.replace(NAME_PLACEHOLDER, 'x');
  if (/[<>]/.test(name)) return 'may have only the placeholder <name>, once on each side';
  if (/^(?:dns|uri):.*\*/.test(name)) return 'must not have a wildcard; <name> matches one label';
  const isWellFormed = /^(?:dns:[\w.-]+|uri:[a-z][\w+.-]*:[^\s"',\\]+|cn:(?! )\P{C}+)$/iu.test(
    name,
  );
  if (!isWellFormed || name.length > NAME_LENGTH_MAX) return 'has a malformed or overlong name';
  if (name !== pattern) {
    return principal.startsWith('admin/')
      ? 'needs an exact name, because it makes an admin'
      : undefined;
  }
  if (principal.includes(NAME_PLACEHOLDER)) return 'has <name> only in its principal';
  const rival = others.find((other) => principalsOf([name], [rule, other]).length > 1);
  return rival && `conflicts with ${listed([rival])}, which gives that name another principal`;
}

/** Explains why a certificate is not the principal `wanted`, and shows a rule if one would help. */
export function mismatchText(
  certificate: NamedCertificate,
  rules: IdentityRules | undefined,
  wanted: string,
): string {
  const all = `its names are: ${listed(certificateNames(certificate))}`;
  const names = identifyingNames(certificate);
  const principals = principalsOf(names, rules ?? builtInRules);
  if (principals.length > 0) {
    const expected = principals.length === 1 ? wanted : 'a single principal';
    return `the certificate identifies ${listed(principals)}, expected ${expected}; ${all}`;
  }
  const rule = names
    // Many certificates have this name, and a rule for it would accept all of them.
    .filter((name) => name !== 'dns:localhost' && !name.includes(NAME_PLACEHOLDER))
    .map((name) => `${wanted}=${name}`)
    .find((one) => ruleError(one) === undefined);
  if (rule === undefined) {
    const advice = 'it needs a single URI, a single common name or a DNS name of its own';
    return `${NO_RULE_TEXT}; ${advice}; ${all}`;
  }
  const notes = [
    placeholderNotes.get(wanted) ?? [],
    rules === undefined ? 'with tls.identities, the built-in URIs count only if it lists them' : [],
  ];
  return [NO_RULE_TEXT, ruleAdvice(rule), all, ...notes.flat()].join('; ');
}

function listed(texts: readonly string[]): string {
  const shown = texts
    .slice(0, LISTED_MAX)
    .map((text) => printable(JSON.stringify(text.slice(0, NAME_LENGTH_MAX))));
  if (texts.length > LISTED_MAX) shown.push(`and ${texts.length - LISTED_MAX} more`);
  return shown.join(', ') || 'none';
}

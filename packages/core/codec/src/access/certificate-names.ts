/** Reads the names of a certificate, and matches them against patterns. */

/** The part of Node.js's `PeerCertificate` that holds names. */
export interface NamedCertificate {
  readonly subject?: { readonly CN?: string | readonly string[] | undefined } | undefined;
  readonly subjectaltname?: string | undefined;
}

/** Stands for one label of a name, or for one path segment of a URI. */
export const NAME_PLACEHOLDER = '<name>';

/** Returns the URIs, common names and DNS names, each after `uri:`, `cn:` or `dns:`. */
export function certificateNames({ subject, subjectaltname }: NamedCertificate): readonly string[] {
  const alternatives = alternativeNames(subjectaltname ?? '');
  const ofType = (type: string): readonly string[] =>
    alternatives
      .filter((name) => name.startsWith(type))
      .map((name) => name.replace(type, type.toLowerCase()));
  return [
    ...ofType('URI:'),
    ...[subject?.CN ?? []].flat().map((name) => `cn:${name}`),
    ...ofType('DNS:'),
  ];
}

/**
 * Returns the names that may identify a certificate's holder. Several URIs are ambiguous (SPIFFE
 * X509-SVID, section 2), and so are several common names, of which a CA may have checked only one.
 */
export function identifyingNames(certificate: NamedCertificate): readonly string[] {
  const names = certificateNames(certificate);
  return ['uri:', 'cn:', 'dns:'].flatMap((type) => {
    const all = names.filter((name) => name.startsWith(type));
    return type === 'dns:' || all.length === 1 ? all : [];
  });
}

/**
 * Returns the text that the pattern's placeholder matches, an empty string if the pattern has no
 * placeholder and equals the name, and otherwise undefined. All other characters match literally.
 */
export function matchCertificateName(pattern: string, name: string): string | undefined {
  const at = pattern.indexOf(NAME_PLACEHOLDER);
  if (at < 0) return pattern === name ? '' : undefined;
  const [before, after] = [pattern.slice(0, at), pattern.slice(at + NAME_PLACEHOLDER.length)];
  if (!name.startsWith(before) || !name.endsWith(after)) return undefined;
  const label = name.slice(at, name.length - after.length);
  const isInPath = /^uri:[^/]*\/\/[^/]*\//.test(before);
  return (isInPath ? /^(?!\.\.?$)[\w.-]{1,64}$/ : /^[\w-]{1,64}$/).test(label) ? label : undefined;
}

/**
 * Splits a list such as `DNS:a, URI:b`. Node writes ambiguous names as JSON strings, so commas
 * inside quotes are not separators. Returns no names if any part cannot be parsed.
 */
function alternativeNames(text: string): readonly string[] {
  const names: string[] = [];
  const pattern = /([^:,"]+:(?:"(?:[^"\\]|\\.)*"|[^,"]*))(?:, |$)/y;
  while (pattern.lastIndex < text.length) {
    const name = pattern.exec(text)?.[1];
    if (name === undefined) return [];
    names.push(name);
  }
  return names;
}

/** Translates the SDK's TLS and protocol failures into the flags that fix them. */
const hints: readonly (readonly [RegExp, string])[] = [
  [/does not speak TLS/, 'remove --tls and --tls-ca, or use a cashe:// URL'],
  [/does not speak gRPC/, 'check --endpoint'],
  [/speaks TLS/, 'pass --tls, or --tls-ca FILE for a private CA'],
  [/certificate of the server .* has expired/, "renew the node's or the CA's certificate"],
  [
    /certificate of the server .*(altnames|lacks the URI)/,
    'check --tls-ca and the host name, or --tls-server-name',
  ],
  [/certificate of the server .* does not verify/, 'check --tls-ca and the host name'],
  [/client certificate|certificate of the client/, 'check --tls-cert and --tls-key'],
];

/** Returns undefined unless the message describes such a failure, which a retry cannot fix. */
export function tlsHint(message: string): string | undefined {
  return hints.find(([pattern]) => pattern.test(message))?.[1];
}

export function withTlsHint(message: string): string {
  const hint = tlsHint(message);
  return hint === undefined ? message : `${message}; ${hint}`;
}

/** The syntax of network addresses: `host:port`, with an IPv6 host in brackets. */

export interface Endpoint {
  /** Without brackets. */
  readonly host: string;
  readonly port: number;
}

/** Checks neither the host, which may be empty, nor the port's range. */
export function splitAddress(text: string): Endpoint | undefined {
  const [, ipv6, name, digits] = /^(?:\[([^\]]*)\]|([^:[\]]*)):([0-9]+)$/.exec(text) ?? [];
  const host = ipv6 ?? name;
  return host === undefined ? undefined : { host, port: Number(digits) };
}

/** Parses an address to connect to. Returns undefined for anything else. */
export function endpointOf(text: string): Endpoint | undefined {
  const parts = splitAddress(text);
  if (parts === undefined || parts.port < 1 || parts.port > 65_535) return undefined;
  const form = text.startsWith('[') ? /^[0-9a-f:.]+$/i : /^[^\s/?#@]+$/;
  return form.test(parts.host) ? parts : undefined;
}

export function formatAddress(host: string, port: number | string): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

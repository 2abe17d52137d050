export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

const form = /^(?:\[([0-9a-f:.]+)\]|([^\s:/?#@[\]]+)):(\d{1,5})$/i;

/** Parses `host:port` or `[ipv6]:port`. Returns undefined for anything else. */
export function endpointOf(text: string): Endpoint | undefined {
  const [, ipv6, name, digits] = form.exec(text) ?? [];
  const host = ipv6 ?? name;
  const port = Number(digits);
  return host === undefined || port < 1 || port > 65_535 ? undefined : { host, port };
}

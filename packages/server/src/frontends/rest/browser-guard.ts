/**
 * Keeps web pages from using a browser's access to an HTTP port: cross-site request forgery, and
 * DNS rebinding against a port that is protected only by listening on loopback.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { isIP } from 'node:net';
import { hostname } from 'node:os';
import { shown } from '../shared/failure.js';

export interface BrowserPolicy {
  /** True if neither TLS nor --insecure is on, so only this machine is meant to reach the port. */
  readonly isLocalOnly: boolean;
  /** Further names accepted in the Host header, in lower case. */
  readonly allowedHosts: readonly string[];
  /** Origins whose pages may send requests, as browsers serialize them. */
  readonly trustedOrigins: readonly string[];
}

interface Request {
  readonly method?: string | undefined;
  readonly url?: string | undefined;
  readonly headers: IncomingHttpHeaders;
  /** `authorized` is true on a TLS connection with a valid client certificate. */
  readonly socket?: object;
}

/** Probes and metrics, which change nothing and reveal no keys. */
const probePaths = /^\/(livez|readyz|metrics|health)(\?|$)/;

/** Host names that public DNS does not resolve, so a web site cannot use them for DNS rebinding. */
const localNames =
  /^[^.]+$|(^|\.)localhost\.?$|^localhost\.localdomain$|\.(docker|containers)\.internal$/;

export class BrowserGuard {
  readonly #policy: BrowserPolicy;
  readonly #hosts: ReadonlySet<string>;
  /** The last accepted Host header. Clients repeat the same one, so most requests skip parsing. */
  #lastAllowedHost: string | undefined;

  constructor(policy: BrowserPolicy = { isLocalOnly: true, allowedHosts: [], trustedOrigins: [] }) {
    this.#policy = policy;
    this.#hosts = new Set([hostname().toLowerCase(), ...policy.allowedHosts]);
  }

  /** Why the request is rejected; undefined if it may be served. */
  rejection(request: Request): string | undefined {
    const { host, origin } = request.headers;
    if (host !== undefined && !this.#allowsHost(host) && mayBeRebound(request)) {
      return (
        `the Host header ${shown(host)} is not a name of this node (DNS rebinding protection); ` +
        'add the name to http.allowed_hosts'
      );
    }
    if (!isCrossOrigin(request.headers) || this.#allowsCrossOrigin(request)) return undefined;
    const page = origin === undefined ? 'another site' : shown(origin);
    return `cross-origin request from ${page} rejected; add the origin to http.trusted_origins`;
  }

  #allowsHost(header: string): boolean {
    const { isLocalOnly, allowedHosts } = this.#policy;
    // A node that is exposed to the network may be reached under any name, for example through a
    // proxy. Accept every Host unless an allow list is configured.
    if (!isLocalOnly && allowedHosts.length === 0) return true;
    if (header === this.#lastAllowedHost) return true;
    const name = header
      .toLowerCase()
      .replace(/:[0-9]*$/, '')
      .replace(/^\[(.*)\]$/, '$1');
    const isAllowed =
      isIP(name) !== 0 || localNames.test(name) || this.#hosts.has(name.replace(/\.$/, ''));
    if (isAllowed) this.#lastAllowedHost = header;
    return isAllowed;
  }

  #allowsCrossOrigin({ method, headers }: Request): boolean {
    const { isLocalOnly, trustedOrigins } = this.#policy;
    if (headers.origin !== undefined && trustedOrigins.includes(headers.origin)) return true;
    // A request with a bearer token is not forged: browsers never add one automatically. A page can
    // send one only after a CORS preflight, which only a proxy in front of this node can grant.
    if (hasToken(headers)) return true;
    if (method !== 'GET' && method !== 'HEAD') return false;
    const mode = headers['sec-fetch-mode'];
    // Allow top-level navigation, such as following a link: only the user sees the response.
    if (mode === 'navigate' && (headers['sec-fetch-dest'] ?? 'document') === 'document')
      return true;
    // On a port exposed to the network, allow CORS reads. The page cannot see the response unless a
    // proxy adds CORS headers.
    return !isLocalOnly && (mode ?? 'cors') === 'cors';
  }
}

/** An unknown token is rejected later, by every route that reads or changes anything. */
function hasToken({ authorization = '' }: IncomingHttpHeaders): boolean {
  return /^bearer /i.test(authorization);
}

/** Whether a page could gain anything from this request by DNS rebinding. */
function mayBeRebound({ url = '', headers, socket = {} }: Request): boolean {
  const hasCertificate = 'authorized' in socket && socket.authorized === true;
  return mayBeBrowser(headers) && !probePaths.test(url) && !hasToken(headers) && !hasCertificate;
}

/**
 * A page can change User-Agent and suppress Referer, and its plain-HTTP reads carry neither Origin
 * nor Sec-Fetch headers. But it cannot remove Accept-Language. Node's fetch also sends that header,
 * together with a Sec-Fetch-Mode, which browsers never send without Sec-Fetch-Site.
 */
function mayBeBrowser(headers: IncomingHttpHeaders): boolean {
  return (
    (headers.origin ?? headers['sec-fetch-site'] ?? headers.referer) !== undefined ||
    (headers['accept-language'] !== undefined && headers['sec-fetch-mode'] === undefined) ||
    headers['user-agent']?.startsWith('Mozilla/') === true
  );
}

/**
 * Decides by the Sec-Fetch-Site and Origin headers. Non-browser clients send neither, so they never
 * count as cross-origin.
 */
function isCrossOrigin(headers: IncomingHttpHeaders): boolean {
  const site = headers['sec-fetch-site'];
  if (site !== undefined) return site !== 'same-origin' && site !== 'none';
  // Fall back to Origin, because browsers send Sec-Fetch-Site only to HTTPS and loopback URLs.
  const { origin, host } = headers;
  if (origin === undefined) return false;
  if (!URL.canParse(origin)) return true;
  // Also accept X-Forwarded-Host, because a proxy may rewrite Host. A cross-origin page cannot
  // forge that header without a CORS preflight, which this server never grants.
  const forwarded = String(headers['x-forwarded-host'] ?? '').split(',', 1)[0];
  const pageHost = new URL(origin).host;
  return ![host, forwarded].some((one) => one && one.trim().toLowerCase() === pageHost);
}

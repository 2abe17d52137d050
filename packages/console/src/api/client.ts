/** Calls the REST API of the node that serves the console. */

type Query = Readonly<Record<string, string | number | boolean | undefined>>;

interface Call {
  readonly method?: 'GET' | 'PATCH' | 'POST' | 'DELETE';
  readonly query?: Query;
  readonly body?: object;
  readonly signal?: AbortSignal | undefined;
  /** The request changes nothing. Default: true for GET. */
  readonly isRead?: boolean;
}

export class ApiError extends Error {
  readonly code: string;

  /** If a write may have taken effect, the message says so. */
  constructor(code: string, message: string, outcome = 'not_committed') {
    const doubt = '. The change may have been applied; check before you repeat it.';
    super(outcome === 'not_committed' ? message : message + doubt);
    this.code = code;
  }
}

export class Api {
  /** Empty if the caller is anonymous or has a client certificate. */
  readonly token: string;

  constructor(token: string) {
    this.token = token;
  }

  /**
   * Rejects with an ApiError unless the response is a success. `path` is below `/v1/`, or below the
   * console's own URL if it starts with `./`.
   */
  async send(path: string, call: Call): Promise<Response> {
    const { method = 'GET', query = {}, body, signal, isRead = method === 'GET' } = call;
    const url = new URL(path.startsWith('./') ? path : `../v1/${path}`, document.baseURI);
    for (const [name, value] of Object.entries(query)) {
      if (value !== undefined) url.searchParams.set(name, String(value));
    }
    const headers = new Headers();
    if (this.token !== '') headers.set('authorization', `Bearer ${this.token}`);
    if (body !== undefined) headers.set('content-type', 'application/json');
    const init = {
      method,
      headers,
      body: body ? JSON.stringify(body) : null,
      signal: signal ?? null,
    };
    const unsure = isRead ? 'not_committed' : 'unknown';
    const response = await fetch(url, init).catch(() => {
      throw new ApiError('UNREACHABLE', 'The node does not respond', unsure);
    });
    if (response.ok) return response;
    const failure = await response.json().catch(() => ({}));
    const { code = 'UNKNOWN', message = `HTTP status ${response.status}` } = failure;
    const outcome = isRead ? unsure : (response.headers.get('cashe-outcome') ?? unsure);
    // A transaction that was rejected as a whole has the cause at the end of its message.
    const cause = message.replace(/^EXECABORT .*? because of: /, '');
    throw new ApiError(cause.startsWith('NOPERM ') ? 'PERMISSION_DENIED' : code, cause, outcome);
  }

  async json<Result>(path: string, call: Call = {}): Promise<Result> {
    return (await this.send(path, call)).json();
  }
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

export function hasCode(error: unknown, ...codes: string[]): boolean {
  return error instanceof ApiError && codes.includes(error.code);
}

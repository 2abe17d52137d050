/** A minimal REST client with keep-alive, using one connection per concurrent request. */
import { Agent, type IncomingMessage, request } from 'node:http';

export class RestClient {
  readonly #agent = new Agent({ keepAlive: true });
  readonly #host: string;
  readonly #port: string;

  constructor(endpoint: string) {
    const [host = '', port = ''] = endpoint.split(':');
    this.#host = host;
    this.#port = port;
  }

  async set(key: string, value: Uint8Array): Promise<void> {
    const { status, body } = await this.#send('PUT', key, value);
    if (status !== 200) throw new Error(`REST returned ${status}: ${body}`);
  }

  async get(key: string): Promise<Uint8Array | undefined> {
    const { status, body } = await this.#send('GET', key);
    if (status === 404) return undefined;
    if (status !== 200) throw new Error(`REST returned ${status}: ${body}`);
    return body;
  }

  close(): void {
    this.#agent.destroy();
  }

  #send(
    method: string,
    key: string,
    value?: Uint8Array,
  ): Promise<{ readonly status: number | undefined; readonly body: Buffer }> {
    const path = `/v1/keys/${encodeURIComponent(key)}`;
    const headers = value === undefined ? {} : { 'content-length': value.length };
    const target = { host: this.#host, port: this.#port, agent: this.#agent };
    return new Promise((resolve, reject) => {
      const take = (response: IncomingMessage): void => {
        const chunks: Buffer[] = [];
        response.on('data', (chunk: Buffer) => chunks.push(chunk));
        response.once('error', reject);
        response.once('end', () => {
          resolve({ status: response.statusCode, body: Buffer.concat(chunks) });
        });
      };
      const sent = request({ ...target, method, path, headers }, take);
      sent.once('error', reject);
      sent.end(value);
    });
  }
}

// The image's health check: exits 0 if the node in this container is ready. It queries the address
// in CASHE_HTTP_METRICS, so change the metrics address with that variable and not with a flag.
// Failed checks are printed, and `docker inspect` shows them.
//
// It runs every few seconds and competes with the node for CPU, especially during startup. It
// therefore loads no HTTP client, and loads TLS only when needed, which halves its CPU time.
import { connect as connectPlain } from 'node:net';

const timeoutMs = 20_000;
const outputCharactersMax = 2_000;

const address = process.env['CASHE_HTTP_METRICS'] || ':9464';
const [, specified = '', port = ''] = /^(.*):(\d+)$/.exec(address) ?? [];
const everyInterface = ['', '0.0.0.0', '[::]'];
const host = everyInterface.includes(specified)
  ? '127.0.0.1'
  : specified.replace(/^\[(.*)\]$/, '$1');
/** With HTTP/1.0 the response is not chunked and ends when the connection closes. */
const request = `GET /readyz?verbose HTTP/1.0\r\nHost: ${host}:${port}\r\n\r\n`;

const opened = (socket, event) =>
  new Promise((resolve, reject) => {
    socket.once(event, () => resolve(socket));
    socket.once('error', reject);
  });

function response(socket) {
  return new Promise((resolve, reject) => {
    let text = '';
    socket.setEncoding('latin1');
    socket.on('data', (part) => {
      text += part;
    });
    socket.on('end', () => resolve(text));
    socket.on('error', reject);
    socket.write(request);
  });
}

/** Flags and files can enable TLS, so only the response shows whether the port uses it. */
async function query() {
  const socket = await opened(connectPlain({ host, port }), 'connect');
  const { connect: connectTls } = await import('node:tls');
  try {
    // The node's certificate need not be valid for loopback. Skipping verification is safe: the
    // response is not secret, and the connection stays inside the container.
    return await response(
      await opened(connectTls({ socket, rejectUnauthorized: false }), 'secureConnect'),
    );
  } catch {
    return await response(await opened(connectPlain({ host, port }), 'connect'));
  }
}

function end(text, exitCode) {
  process.stdout.write(text.slice(0, outputCharactersMax), () => process.exit(exitCode));
}

setTimeout(() => end(`no answer at ${host}:${port} within ${timeoutMs} ms\n`, 1), timeoutMs);
try {
  const [head = '', ...body] = (await query()).split('\r\n\r\n');
  end(body.join('\r\n\r\n'), / 200 /.test(head.split('\r\n')[0] ?? '') ? 0 : 1);
} catch (error) {
  end(`no answer at ${host}:${port}: ${error.message}\n`, 1);
}

// Input for a bundler: makes a generated call. Argument: endpoint.
import { connectGrpc } from '@cashe/client/grpc';

async function main(endpoint) {
  const patient = { timeoutMs: 600_000, connectTimeoutMs: 600_000 };
  const { kv, close } = await connectGrpc(endpoint, patient);
  const { count } = await kv.increment({ key: `generated:${process.pid}` });
  process.stdout.write(JSON.stringify({ count }));
  await close();
}

void main(process.argv[2]);

// Input for a bundler: writes and reads a key, and makes an admin call. Argument: endpoint.
import { connect } from '@cashe/client';

async function main(endpoint) {
  const cashe = await connect({
    endpoints: [endpoint],
    timeoutMs: 600_000,
    connectTimeoutMs: 600_000,
  });
  await cashe.set('plain', 'välue');
  const { members } = await cashe.admin.listMembers();
  process.stdout.write(JSON.stringify({ value: await cashe.get('plain'), nodes: members.length }));
  await cashe.close();
}

void main(process.argv[2]);

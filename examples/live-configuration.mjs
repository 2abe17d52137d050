// Keeps a local copy of a configuration current with a watch instead of polling.
// Start a cluster with `npm start`, then `node examples/live-configuration.mjs`.
import { connect } from '@cashe/client';

const cashe = await connect({ endpoints: [process.env.CASHE_ENDPOINT ?? 'localhost:3000'] });
const config = cashe.namespace('example:config');
const settings = new Map();

/** The watch also delivers changes made during this read, so the copy ends up current. */
async function readAll() {
  settings.clear();
  for await (const [name, value] of config.entries()) settings.set(name, value);
}

async function follow(changes) {
  for await (const event of changes) {
    if (event.kind === 'set') settings.set(event.key, event.value);
    else if (event.kind === 'gap') await readAll();
    else settings.delete(event.key);
    console.log('log level:', settings.get('logLevel') ?? 'the default');
    if (settings.size === 0) return; // A real service would keep watching.
  }
}

await config.set('logLevel', 'info');
const changes = config.watch();
await changes.ready; // Read only after the watch is ready, so that no change is missed.
await readAll();
console.log('log level:', settings.get('logLevel'));
const following = follow(changes);

// Another process would make these changes.
await config.set('logLevel', 'debug');
await config.delete('logLevel');

await following;
await cashe.close();

// Keeps a local copy of a configuration current, without polling.
// Start a cluster with `npm start`, then `node examples/live-configuration.mjs`.
import { connect } from '@cashe/client';

const cashe = await connect({ endpoints: [process.env.CASHE_ENDPOINT ?? 'localhost:3000'] });
const config = cashe.namespace('example:config');
await config.set('logLevel', 'info');

const settings = await config.live();
const show = () => console.log('log level:', settings.get('logLevel') ?? 'the default');
show();
settings.onChange(show);
settings.onStatus((isLive) => console.error(isLive ? 'current again' : 'contact lost'));

// Another process would make these changes.
const nextChange = () => new Promise((resolve) => settings.onChange(resolve));
await Promise.all([nextChange(), config.set('logLevel', 'debug')]);
await Promise.all([nextChange(), config.delete('logLevel')]);

await cashe.close();

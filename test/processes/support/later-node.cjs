// A preload that imitates a future Node.js, which has an unknown version and fewer private APIs.
const { Socket } = require('node:net');

Object.defineProperty(process.versions, 'node', { value: '99.0.0' });
delete process.binding;
require('node:v8').setFlagsFromString = () => {};
for (const key of Object.getOwnPropertySymbols(Socket.prototype)) {
  if (key.description.startsWith('messaging_')) delete Socket.prototype[key];
}

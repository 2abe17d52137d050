export { createKeyv } from './create-keyv.js';
export { type Connection, KeyvCashe, type KeyvCasheOptions } from './store.js';

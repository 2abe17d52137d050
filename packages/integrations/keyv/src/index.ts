export { createKeyv } from './create-keyv.js';
export type { KeyvCasheOptions } from './options.js';
export { type Connection, KeyvCashe } from './store.js';

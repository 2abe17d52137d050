export * from '../rpc/error.js';

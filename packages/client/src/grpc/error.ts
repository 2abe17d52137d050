export { CasheGrpcError } from '../rpc/error.js';

export { fields, methods } from '../../../src/grpc/gen/schema.js';
export { dataCalls } from '../../../src/handlers/typed/gen/calls.js';

/** The `redis` section: the port for Redis clients. */
import { addressText, type HostPort } from '../../net/address.js';
import type { ClientAuth } from '../../net/tls-acceptor.js';
import type { OptionSpecs } from '../option.js';
import { addresses, nodeId, oneOf } from '../values.js';

export interface RedisValues {
  readonly 'redis.listen': HostPort;
  readonly 'redis.advertise': string;
  readonly 'redis.client_auth': ClientAuth;
  readonly 'redis.sentinel_name': string;
}

export const redisOptions: OptionSpecs<RedisValues> = {
  'redis.listen': {
    schema: addresses.listen,
    flag: { name: '--redisaddr', argument: 'HOST:PORT' },
    help: 'address to serve Redis clients on; the host defaults as for --listenaddr',
    defaultText: 'no Redis port',
    example: '":6379"',
    format: addressText,
  },
  'redis.advertise': {
    schema: addresses.advertised,
    help: 'the Redis address that the SENTINEL commands report',
    defaultText: 'the host of the advertised client address, with the Redis port',
    example: '"127.0.0.1:6379"',
  },
  'redis.client_auth': {
    schema: oneOf(['none', 'request', 'require']),
    help: 'client certificates on the Redis port: none, request or require',
    defaultText: 'as --client-auth',
    example: 'require',
  },
  'redis.sentinel_name': {
    schema: nodeId.schema,
    help: 'the name that SENTINEL MASTERS reports',
    fallback: 'mymaster',
  },
};

// ConfigureNode changes the shared limits object and the log level.
import { LogLevel } from '@cashe/proto';
import { describe, expect, it } from '@jest/globals';
import { defaultGrpcLimits } from '../../../src/config/grpc-limits.js';
import { NodeConfiguration } from '../../../src/frontends/grpc/node-configuration.js';

const unchanged = { logLevel: LogLevel.UNSPECIFIED };

describe('the configuration of a node', () => {
  it('updates the limits in place and leaves the defaults unchanged', () => {
    const set = undefined;
    const configuration = new NodeConfiguration(defaultGrpcLimits, { level: 'info', set });
    const { limits } = configuration;
    configuration.change({ ...unchanged, unaryCallsMax: 3, principalsMax: 4 });
    expect(limits).toEqual({ ...defaultGrpcLimits, unaryCallsMax: 3, ownSessionPrincipalsMax: 4 });
    expect(defaultGrpcLimits.unaryCallsMax).not.toBe(3);
    expect(configuration.view('n1')).toMatchObject({ nodeId: 'n1', unaryCallsMax: 3 });
  });

  it('sets the log level and reports it', () => {
    const levels: string[] = [];
    const set = (level: string): number => levels.push(level);
    const configuration = new NodeConfiguration(defaultGrpcLimits, { level: 'warn', set });
    expect(configuration.view('n1').logLevel).toBe(LogLevel.WARN);
    configuration.change({ logLevel: LogLevel.DEBUG });
    configuration.change(unchanged);
    expect([levels, configuration.view('n1').logLevel]).toEqual([['debug'], LogLevel.DEBUG]);
  });

  it('rejects an invalid level or a foreign logger, and changes nothing', () => {
    const configuration = new NodeConfiguration(defaultGrpcLimits, {
      level: 'info',
      set: undefined,
    });
    const change = { logLevel: LogLevel.DEBUG, watchStreamsMax: 1 };
    expect(() => configuration.change(change)).toThrow('embedding');
    expect(configuration.limits.watchStreamsMax).toBe(defaultGrpcLimits.watchStreamsMax);
    expect(() => configuration.change({ logLevel: 7 as LogLevel })).toThrow('log_level is 7');
  });
});

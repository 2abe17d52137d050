import { CodecError } from '@cashe/codec';
import { GroupConfiguration } from '@cashe/proto';
import type { Configuration, ConfigurationCodec, ReplicaId } from '@cashe/raft';
import { decodeNamed } from './errors.js';

/** Encodes the data of Raft configuration entries as `GroupConfiguration` messages. */
export const configurationCodec: ConfigurationCodec = {
  encode(configuration: Configuration): Uint8Array {
    return GroupConfiguration.encode(toGroupConfiguration(configuration)).finish();
  },

  decode(data: Uint8Array): Configuration {
    return decodeNamed('configuration', () =>
      fromGroupConfiguration(GroupConfiguration.decode(data)),
    );
  },
};

export function toGroupConfiguration(configuration: Configuration): GroupConfiguration {
  return {
    voters: [...configuration.voters],
    votersOutgoing: [...configuration.votersOutgoing],
    learners: [...configuration.learners],
    replicaIdMax: configuration.replicaIdMax,
  };
}

/** Throws a CodecError if a replica id is 0, exceeds `replicaIdMax` or is repeated in a list. */
export function fromGroupConfiguration(message: GroupConfiguration): Configuration {
  const { voters, votersOutgoing, learners, replicaIdMax } = message;
  for (const ids of [voters, votersOutgoing, learners]) checkIds(ids, replicaIdMax);
  return { voters, votersOutgoing, learners, replicaIdMax };
}

/** Throws a CodecError if there are no voters, or if a replica is both a voter and a learner. */
export function checkMembers({ voters, learners }: Configuration): void {
  if (voters.length === 0) throw new CodecError('the configuration has no voters');
  const both = learners.find((id) => voters.includes(id));
  if (both !== undefined) throw new CodecError(`replica ${both} is both a voter and a learner`);
}

function checkIds(ids: readonly ReplicaId[], replicaIdMax: ReplicaId): void {
  for (const id of ids) {
    if (id < 1 || id > replicaIdMax) {
      throw new CodecError(`replica id ${id} is not between 1 and ${replicaIdMax}`);
    }
  }
  if (new Set(ids).size !== ids.length) throw new CodecError('duplicate replica id');
}

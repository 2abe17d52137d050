/** A node of 0.15.0 rejects a client whose hello lacks these flags. Later nodes ignore them. */
export const CLIENT_FLAGS = {
  acceptsLargeMessages: true,
  knowsKeyGroups: true,
  runsAcrossShards: true,
  knowsRedisHash: true,
} as const;

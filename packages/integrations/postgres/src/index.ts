export type { TrackClientsOptions, TrackPoolOptions } from './pool/options.js';
export { type ClientTracker, trackClients } from './pool/track-clients.js';
export { trackKnex, trackSequelize } from './pool/track-libraries.js';
export { trackPool, trackPrisma } from './pool/track-pool.js';
export { type MigrationOptions, migrationSql } from './schema/migration.js';

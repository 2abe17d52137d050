export { type TrackPoolOptions, trackPool, trackPrisma } from './pool/track-pool.js';
export { type MigrationOptions, migrationSql } from './schema/migration.js';

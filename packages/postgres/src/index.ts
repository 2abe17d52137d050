export { type MigrationOptions, migrationSql } from './schema/migration.js';

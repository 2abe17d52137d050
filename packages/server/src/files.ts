// @cashe/server/files is internal: it may change in any release.
/** Durable files, for the commands that write some. The other commands need not load this. */

export { createFile, moveFile, replaceFile } from '@cashe/wal/files';
export { kindOf, PartialFile } from './system/partial-file.js';

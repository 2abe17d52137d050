/** Syntax checks for node ids, cluster ids and zones, shared by options, messages and URL paths. */
import { NODE_ID_BYTES_MAX } from '@cashe/codec';

export const nodeIdPattern: RegExp = new RegExp(`^[A-Za-z0-9._-]{1,${NODE_ID_BYTES_MAX}}$`);
export const nodeIdAllowed: string = `1 to ${NODE_ID_BYTES_MAX} of A-Z a-z 0-9 . _ -`;

/** Rejects `.` and `..`, because node ids are used in file paths. */
export function isNodeId(text: string): boolean {
  return nodeIdPattern.test(text) && !/^\.\.?$/.test(text);
}

const ZONE_CHARACTERS_MAX = 64;
export const zoneAllowed: string = `at most ${ZONE_CHARACTERS_MAX} printable characters`;

/** A zone is a free-form failure domain label; empty means unset. */
export function isZone(text: string): boolean {
  return [...text].length <= ZONE_CHARACTERS_MAX && !/[\p{Cc}\p{Cs}]/u.test(text);
}

/** Whether `text` has the form of a cluster id or nodeUid. */
export function isUid(text: string): boolean {
  return /^[0-9a-f]{32}$/.test(text);
}

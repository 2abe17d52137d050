/** These differ between any two clusters, so only their presence is compared. */
const VARYING = /^(revision|ttlMs|idleMs|loadToken|next|token|validMs)$/;
/** Only the stubs have these internal lists, which must be empty. */
const INTERNAL = /^(slots|keptLocks|functionTags)$/;

export function comparable(value, name = '') {
  if (VARYING.test(name) && value !== undefined) return value === 0 ? 0 : 'set';
  if (ArrayBuffer.isView(value)) return `bytes ${Buffer.from(value).toString('hex')}`;
  if (Array.isArray(value)) return value.map((item) => comparable(item));
  if (typeof value !== 'object') return value;
  // Only the client marks omitted values.
  const entries = Object.entries(value).filter(
    ([key, item]) =>
      item !== undefined && key !== 'isValueOmitted' && !(INTERNAL.test(key) && item.length === 0),
  );
  return Object.fromEntries(entries.map(([key, item]) => [key, comparable(item, key)]));
}

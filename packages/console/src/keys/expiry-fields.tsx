/** The fields that choose a TTL. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Field } from '../ui/parts.js';

const unitsMs = { seconds: 1_000, minutes: 60_000, hours: 3_600_000, days: 86_400_000 };

const presets = { default: "The cluster's default", keep: 'Unchanged' };

/** The field `expiry` starts as `initial`. `ttlIn` does not handle `default` and `keep`. */
export function ExpiryFields(props: {
  initial?: keyof typeof presets | 'never';
  ttlMs?: number | undefined;
}): VNode {
  const { initial, ttlMs } = props;
  const [expiry, setExpiry] = useState<string>(initial ?? 'after');
  return (
    <div class="row fields">
      <label class="grow">
        Expiry
        <select
          name="expiry"
          value={expiry}
          onInput={(event) => setExpiry(event.currentTarget.value)}
        >
          {initial && initial !== 'never' && <option value={initial}>{presets[initial]}</option>}
          <option value="never">Never</option>
          <option value="after">After a time</option>
        </select>
      </label>
      {expiry === 'after' && (
        <>
          <label class="grow">
            Time
            <input
              name="time"
              type="number"
              min={0.001}
              max={1e8}
              step="any"
              defaultValue={ttlMs === undefined ? '' : String(Math.ceil(ttlMs / 1_000))}
              required
            />
          </label>
          <label>
            Unit
            <select name="unit">
              {Object.entries(unitsMs).map(([unit, ms]) => (
                <option key={unit} value={ms}>
                  {unit}
                </option>
              ))}
            </select>
          </label>
        </>
      )}
    </div>
  );
}

/** Returns milliseconds, or undefined for no expiry. */
export function ttlIn(field: Field): number | undefined {
  if (field('expiry') !== 'after') return undefined;
  return Math.ceil(Number(field('time')) * Number(field('unit')));
}

/** The fields that choose a TTL. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Field } from '../ui/parts.js';

const unitsMs = { seconds: 1_000, minutes: 60_000, hours: 3_600_000, days: 86_400_000 };

/** With `offersDefault`, the field `expiry` can be `default`, which `ttlIn` does not handle. */
export function ExpiryFields(props: {
  offersDefault?: boolean;
  ttlMs?: number | undefined;
}): VNode {
  const { offersDefault, ttlMs } = props;
  const [expiry, setExpiry] = useState(offersDefault ? 'default' : 'after');
  return (
    <div class="row fields">
      <label class="grow">
        Expiry
        <select
          name="expiry"
          value={expiry}
          onInput={(event) => setExpiry(event.currentTarget.value)}
        >
          {offersDefault && <option value="default">The cluster's default</option>}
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

/**
 * Parses and applies the cluster parameter `balancing`. Its value is `on`, `off`, or an object with some
 * settings, which also turns balancing on.
 */
import { default_balancing, default_load_balancing } from '../../../config/defaults.ts';
import type { Balancing } from '../../../config/model.ts';
import { isObject, type Param, shorten, wrongInput } from '../../params.ts';

export type BalancingChange = 'on' | 'off' | Partial<Balancing>;

const defaults: Required<Balancing> = { ...default_balancing, ...default_load_balancing };
const settings = Object.keys(defaults) as (keyof Balancing)[];

export const balancingChange: Param<BalancingChange> = {
  expected: `"on", "off", or an object with some of ${settings.join(', ')}`,
  required: true,
  read: (value) => {
    if (value === 'on' || value === 'off') return value;
    if (!isObject(value)) return undefined;
    for (const [key, setting] of Object.entries(value)) checkSetting(key, setting);
    return value as Partial<Balancing>;
  },
};

/** Checks only the name and the type. The state machine checks the bounds and the combination of settings. */
function checkSetting(key: string, value: unknown): void {
  const known = settings.find((each) => each === key);
  if (known === undefined)
    throw wrongInput(
      `unknown balancing parameter ${JSON.stringify(key)}: expected one of ${settings.join(', ')}`,
    );
  const type = typeof defaults[known];
  if (typeof value !== type || (typeof value === 'number' && !(value >= 0)))
    throw wrongInput(
      `balancing parameter ${key} is ${shorten(value)}: expected ${type === 'boolean' ? 'true or false' : 'a number, 0 or above'}`,
    );
}

/**
 * @param before The current settings, or null if balancing is off. Settings from before it was turned off are
 * not kept.
 */
export function changedBalancing(before: Balancing | null, change: BalancingChange): Balancing | null {
  if (change === 'off') return null;
  const given = change === 'on' ? {} : change;
  const { measured_load, busy_percent, ...others } = { ...defaults, ...before, ...given };
  if (!measured_load && given.busy_percent !== undefined)
    throw wrongInput('balancing parameter busy_percent has no effect without measured_load');
  if (!Number.isInteger(busy_percent) || busy_percent < 10 || busy_percent > 95)
    throw wrongInput(
      `balancing parameter busy_percent is ${busy_percent}: expected a whole number from 10 to 95`,
    );
  return measured_load ? { ...others, measured_load, busy_percent } : others;
}

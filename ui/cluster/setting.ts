/** One setting of the cluster: how its value is shown and entered, and the action that changes it. */
import type { ValueType } from '../../src/config/value-types.ts';
import { type Action, keyValues } from '../actions/action.ts';
import type { ParamMatch } from '../actions/refusal.ts';
import { parseSize, sizeText } from '../actions/sizes.ts';

export type Value = string | number | boolean | readonly string[];

export interface Setting {
  readonly label: string;
  readonly help: string;
  /** The cluster's parameter, and the key within it if the parameter is a set. */
  readonly name: string;
  readonly key?: string;
  /** Its option of `skein cluster modify`. */
  readonly flag: string;
  /** The type of the value. A structured value is edited as a list of words. */
  readonly type: ValueType;
  readonly unit?: 'ms' | 'mib' | undefined;
  readonly fallback: Value;
  /** Matches errors about this setting that do not begin with its name. */
  readonly refusal?: ParamMatch;
  /** The label that is shown for each choice. */
  readonly words?: Readonly<Record<string, string>>;
}

export type ClusterRow = Readonly<Record<string, unknown>>;
export type Change = readonly [Setting, Value];

export function currentValue({ name, key, fallback }: Setting, cluster: ClusterRow): Value {
  if (name === 'balancing') {
    if (!cluster[name]) return 'off';
    return (cluster[name] as ClusterRow)['measured_load'] ? 'load' : 'on';
  }
  const stored = key === undefined ? cluster[name] : (cluster[name] as ClusterRow | null)?.[key];
  return (stored ?? fallback) as Value;
}

const argumentOf = (value: Value): string =>
  typeof value === 'boolean' ? (value ? 'yes' : 'no') : String(value);

/** The text of its form field. Times are typed in seconds. */
export function fieldText({ unit }: Setting, value: Value): string {
  if (unit === 'ms') return String(Number(value) / 1000);
  if (unit === 'mib') return sizeText(Number(value));
  return Array.isArray(value) ? value.join(', ') : argumentOf(value);
}

export const choiceText = ({ words }: Setting, choice: string): string =>
  words?.[choice] ?? choice.charAt(0).toUpperCase() + choice.slice(1);

export function choicesOf({ type }: Setting): readonly string[] | null {
  if (type.kind === 'boolean') return ['yes', 'no'];
  return type.kind === 'choice' ? type.values : null;
}

export function shownText(setting: Setting, value: Value): string {
  const text = fieldText(setting, value);
  if (choicesOf(setting)) return choiceText(setting, text);
  return setting.unit === 'ms' ? `${text} s` : text || 'None';
}

export function readField(
  setting: Setting,
  typed: string,
): { readonly value: Value } | { readonly error: string } {
  const { type, unit } = setting;
  const text = typed.trim();
  if (type.kind === 'boolean') return { value: text === 'yes' };
  if (type.kind === 'structured') return { value: text.split(/[\s,]+/).filter(Boolean) };
  if (type.kind === 'choice' || type.kind === 'text') return { value: text };
  const number = /^\d+([.,]\d+)?$/.test(text) ? Number(text.replace(',', '.')) : Number.NaN;
  const value =
    unit === 'mib' ? Number(parseSize(typed)) : unit === 'ms' ? Math.round(number * 1000) : number;
  if (value >= type.min && value <= type.max && (type.kind === 'number' || Number.isInteger(value)))
    return { value };
  const what = type.kind === 'integer' && unit === undefined ? 'a whole number' : 'a number';
  return { error: `Enter ${what} from ${fieldText(setting, type.min)} to ${fieldText(setting, type.max)}.` };
}

export function changeSettings(title: string, changes: readonly Change[]): Action {
  const params: Record<string, unknown> = {};
  const options = new Map<string, string>();
  for (const [{ name, key, flag }, value] of changes) {
    if (name === 'balancing' && value !== 'off') {
      // A plain `on` would keep the measured load.
      params[name] = { measured_load: value === 'load' };
      options.set(flag, `measured-load=${argumentOf(value === 'load')}`);
      continue;
    }
    const set = { ...(params[name] as object), [key ?? '']: value as string | number };
    params[name] = key === undefined ? value : set;
    // Each value of the instance policy has an option of its own.
    options.set(flag, key === undefined || name === 'ipolicy' ? argumentOf(value) : keyValues(set));
  }
  return {
    title,
    verb: 'Save',
    commands: [['cluster', 'modify', ...[...options].flat()]],
    jobs: [[{ OP_ID: 'OP_CLUSTER_SET_PARAMS', ...params }]],
  };
}

/** A select field that lists every choice, and marks those that the cluster would refuse with its reason. */
import { useLayoutEffect } from 'preact/hooks';
import { type Option, SelectField, type SelectProps } from '../components/fields.tsx';
import type { Action } from './action.ts';
import { useForecasts } from './dry-runs.ts';
import type { Forecast } from './forecast.ts';

interface Props extends SelectProps {
  /** Returns the action that a choice leads to, or null if the form is then incomplete. */
  actionFor(value: string): Action | null;
  /** While the value is empty, the field takes the first choice that the cluster accepts. */
  readonly takes_first?: boolean;
}

/** The whole reason is shown when the option is chosen. */
const max_reason_chars = 90;

function labelWith(key: string, label: string, { refusal, target }: Forecast): string {
  if (refusal === null) return key === '' && target ? `${label} (${target})` : label;
  const { text } = refusal;
  const reason = text.length > max_reason_chars ? `${text.slice(0, max_reason_chars)}…` : text;
  return `${key || label} – not possible: ${reason}`;
}

export function ActionChoice({ actionFor, takes_first, options, ...field }: Props) {
  const pairs = options.map((each) => (typeof each === 'string' ? ([each, each] as const) : each));
  const actions = pairs.map(([key]) => actionFor(key));
  const forecasts = useForecasts(actions);
  const first = pairs.find((_, at) => forecasts[at]!.is_accepted)?.[0];
  useLayoutEffect(() => {
    if (takes_first && field.value.value === '' && first) field.value.value = first;
  });
  // A reason that all choices share is about something else, and the form shows it.
  const reasons = forecasts.filter((_, at) => actions[at]).map(({ refusal }) => refusal?.text);
  const is_shown = actions[pairs.findIndex(([key]) => key === field.value.value)] != null;
  const is_shared = is_shown && reasons.length > 1 && reasons[0] !== undefined && new Set(reasons).size === 1;
  const marked = pairs.map(([key, label], at): Option => [key, labelWith(key, label, forecasts[at]!)]);
  return <SelectField {...field} options={is_shared ? pairs : marked} />;
}

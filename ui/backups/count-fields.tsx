/** A row of whole numbers, such as the counts of a retention. */
import { type Signal, signal } from '@preact/signals';
import { TextField } from '../components/fields.tsx';
import type { Schedule } from './data.ts';
import './backups.css';

type Counts = readonly { readonly param: string; readonly label: string; readonly value: Signal<string> }[];

const counts = [
  ['keep_last', 'Keep newest', 0],
  ['keep_daily', 'Keep daily', 7],
  ['keep_weekly', 'Keep weekly', 4],
  ['keep_monthly', 'Keep monthly', 0],
] as const;

const countError = (text: string): string | false => !/^\s*\d+\s*$/.test(text) && 'Enter a whole number.';

export const retentionCounts = (old?: Schedule): Counts =>
  counts.map(([param, label, count]) => ({
    param,
    label,
    value: signal(String(old?.[param] ?? count)),
  }));

export const areValid = (fields: Counts): boolean => !fields.some(({ value }) => countError(value.value));

export const countParams = (fields: Counts): Record<string, number> =>
  Object.fromEntries(fields.map(({ param, value }) => [param, Number(value.value)]));

export const CountFields = ({ fields }: { readonly fields: Counts }) => (
  <div class="retention">
    {fields.map((field) => (
      <TextField key={field.param} {...field} type="number" error={countError(field.value.value)} />
    ))}
  </div>
);

import { type Signal, signal, useSignal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import type { InstanceSpec, IPolicy, SpecRange } from '../../src/config/cluster/ipolicy.ts';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { parseSize, sizeText } from '../actions/sizes.ts';
import { SizeField, TextField } from '../components/fields.tsx';
import { NamesField } from '../components/names-field.tsx';
import { changePolicy, limits } from './actions.ts';

export interface PolicyProps {
  /** Null for the cluster. */
  readonly group: string | null;
  readonly policy: IPolicy;
  readonly enabled_templates: readonly string[];
}

type End = keyof SpecRange;
type Limit = (typeof limits)[number] & Readonly<Record<End, Signal<string>>>;

const formOf = ({ min, max }: SpecRange): readonly Limit[] =>
  limits.map((limit) => {
    const format = limit.is_size ? sizeText : String;
    return { ...limit, min: signal(format(min[limit.key])), max: signal(format(max[limit.key])) };
  });

/** Returns NaN for an invalid value. */
function read(limit: Limit, end: End): number {
  const text = limit[end].value.trim();
  if (limit.is_size) return text.startsWith('0 ') ? 0 : (parseSize(text) ?? Number.NaN);
  return /^\d{1,15}$/.test(text) ? Number(text) : Number.NaN;
}

function problemOf(limit: Limit, end: End): string | false {
  if (Number.isNaN(read(limit, end))) return 'Enter a whole number.';
  return end === 'max' && read(limit, 'min') > read(limit, 'max') && 'This is less than the minimum.';
}

function LimitField({ limit, end }: { readonly limit: Limit; readonly end: End }) {
  const props = {
    label: `${limit.label}, ${end === 'min' ? 'at least' : 'at most'}`,
    value: limit[end],
    error: problemOf(limit, end),
  };
  return limit.is_size ? <SizeField {...props} allows_zero /> : <TextField {...props} type="number" />;
}

export function PolicyDialog({ group, policy, enabled_templates }: PolicyProps) {
  const forms = useMemo(() => policy.minmax.map(formOf), []);
  const templates = useSignal<readonly string[]>(policy['disk-templates']);
  const specOf = (form: readonly Limit[], end: End): InstanceSpec => ({
    ...policy.std,
    ...Object.fromEntries(form.map((limit) => [limit.key, read(limit, end)])),
  });
  const ranges = forms.map((form) => ({ min: specOf(form, 'min'), max: specOf(form, 'max') }));
  const action = changePolicy(group, policy, ranges, templates.value);
  const is_invalid = forms.flat().some((limit) => problemOf(limit, 'min') || problemOf(limit, 'max'));
  return (
    <ActionDialog
      action={action}
      incomplete={is_invalid || action.jobs.length === 0 || templates.value.length === 0}
    >
      {forms.map((form, at) => (
        <div key={at} class="stack">
          {forms.length > 1 && <h3>Range {at + 1}</h3>}
          {form.map((limit) => (
            <div key={limit.key} class="field-row">
              <LimitField limit={limit} end="min" />
              <LimitField limit={limit} end="max" />
            </div>
          ))}
        </div>
      ))}
      <NamesField
        label="Storage"
        value={templates}
        offered={{ data: enabled_templates.map((name) => ({ name })), error: null }}
        hint="Choose at least one."
      />
    </ActionDialog>
  );
}

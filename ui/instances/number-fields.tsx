import type { Signal } from '@preact/signals';
import type { ParamMatch } from '../actions/refusal.ts';
import { TextField } from '../components/fields.tsx';
import { parseCount } from './form-values.ts';

interface Props {
  readonly label: string;
  readonly value: Signal<string>;
  readonly param?: ParamMatch | readonly ParamMatch[];
  readonly hint?: string | undefined;
}

export function CountField(props: Props) {
  const invalid = props.value.value !== '' && parseCount(props.value.value) === null;
  return <TextField {...props} type="number" error={invalid && 'Enter a whole number from 1 to 9999.'} />;
}

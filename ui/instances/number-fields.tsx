import type { Signal } from '@preact/signals';
import { TextField } from '../components/fields.tsx';
import { parseCount, parseGib } from './form-values.ts';

interface Props {
  readonly label: string;
  readonly value: Signal<string>;
  readonly hint?: string | undefined;
}

export function SizeField(props: Props) {
  const invalid = props.value.value !== '' && parseGib(props.value.value) === null;
  return <TextField {...props} type="number" error={invalid && 'Enter a size in GiB, such as 0.5 or 20.'} />;
}

export function CountField(props: Props) {
  const invalid = props.value.value !== '' && parseCount(props.value.value) === null;
  return <TextField {...props} type="number" error={invalid && 'Enter a whole number from 1 to 9999.'} />;
}

/** Form fields. Each one reads and writes a signal. */
import type { Signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useId } from 'preact/hooks';
import type { ParamMatch } from '../actions/refusal.ts';
import { parseSize, size_units } from '../actions/sizes.ts';
import { useRefusal } from './form-errors.ts';

interface FieldProps<T> {
  readonly label: string;
  readonly value: Signal<T>;
  readonly hint?: ComponentChildren;
  /** Why the value is invalid. It replaces the hint. */
  readonly error?: string | false | null | undefined;
  /** If the API refuses this parameter, the field shows why. */
  readonly param?: ParamMatch | readonly ParamMatch[];
  readonly required?: boolean;
}

/** Returns the attributes that tie a control to its label and hint, and a function that wraps the control. */
function useField(props: FieldProps<string>) {
  const { label, hint, required, param = [], value } = props;
  const id = useId();
  const refusal = useRefusal(id, [param].flat(), value.value);
  const error = props.error || refusal;
  const note = error || hint;
  const attributes = {
    id,
    required,
    'aria-invalid': Boolean(error),
    'aria-describedby': note ? `${id}-note` : undefined,
  };
  const wrap = (control: ComponentChildren) => (
    <div class="field">
      <label for={id}>{label}</label>
      {control}
      {note && (
        <div id={`${id}-note`} class={error ? 'hint invalid' : 'hint'}>
          {note}
        </div>
      )}
    </div>
  );
  return { attributes, wrap };
}

interface TextProps extends FieldProps<string> {
  readonly type?: 'text' | 'password' | 'number' | 'date';
  readonly placeholder?: string;
  readonly autocomplete?: string;
}

export function TextField(props: TextProps) {
  const { attributes, wrap } = useField(props);
  const { value, type = 'text', placeholder, autocomplete = 'off' } = props;
  return wrap(
    <input
      {...attributes}
      // Numbers use a text field too, because a number field would change its value when the user scrolls
      // over it.
      {...(type === 'password' ? { type } : type === 'date' ? { type } : { type: 'text' })}
      inputMode={type === 'number' ? 'decimal' : undefined}
      placeholder={placeholder}
      autocomplete={autocomplete}
      autocapitalize="none"
      spellcheck={false}
      value={value.value}
      onInput={(event) => (value.value = event.currentTarget.value)}
    />,
  );
}

/** For a new password or a secret. The browser does not fill in the user's own password. */
export const PasswordField = (props: TextProps) => (
  <TextField autocomplete="new-password" {...props} type="password" />
);

/** A number with a choice of units. Set its value with `sizeText`, and read it with `parseSize`. */
export function SizeField(props: FieldProps<string> & { readonly allows_zero?: boolean }) {
  const { value, label } = props;
  const [, amount = '', unit = 'GiB'] = /^(.*) (\w+)$/.exec(value.value) ?? [];
  const invalid = amount !== '' && !(props.allows_zero && amount === '0') && parseSize(value.value) === null;
  const error = invalid ? 'Enter a number above zero, such as 1.5 or 20.' : props.error;
  const { attributes, wrap } = useField({ ...props, error });
  return wrap(
    <div class="with-unit">
      <input
        {...attributes}
        type="text"
        inputMode="decimal"
        autocomplete="off"
        value={amount}
        onInput={(event) => (value.value = `${event.currentTarget.value} ${unit}`)}
      />
      <select
        aria-label={`${label}: unit`}
        value={unit}
        onChange={(event) => (value.value = `${amount} ${event.currentTarget.value}`)}
      >
        {Object.keys(size_units).map((each) => (
          <option key={each}>{each}</option>
        ))}
      </select>
    </div>,
  );
}

export function TextArea(
  props: FieldProps<string> & { readonly placeholder?: string; readonly rows?: number },
) {
  const { attributes, wrap } = useField(props);
  const { value, placeholder, rows = 3 } = props;
  return wrap(
    <textarea
      {...attributes}
      rows={rows}
      placeholder={placeholder}
      spellcheck={false}
      value={value.value}
      onInput={(event) => (value.value = event.currentTarget.value)}
    />,
  );
}

export type Option = string | readonly [value: string, label: string];

export interface SelectProps extends FieldProps<string> {
  readonly options: readonly Option[];
}

export function SelectField(props: SelectProps) {
  const { attributes, wrap } = useField(props);
  const { value, options } = props;
  return wrap(
    <select
      {...attributes}
      value={value.value}
      onChange={(event) => (value.value = event.currentTarget.value)}
    >
      {options.map((option) => {
        const [key, label] = typeof option === 'string' ? [option, option] : option;
        return (
          <option key={key} value={key}>
            {label}
          </option>
        );
      })}
    </select>,
  );
}

export function CheckField({ label, value, hint }: FieldProps<boolean>) {
  return (
    <label class="check">
      <input
        type="checkbox"
        checked={value.value}
        onChange={(event) => (value.value = event.currentTarget.checked)}
      />
      <span>
        {label}
        {hint && <span class="hint">{hint}</span>}
      </span>
    </label>
  );
}

/** Carries an error from the API to the field that it is about. */
import { type Signal, signal } from '@preact/signals';
import { createContext } from 'preact';
import { useContext, useLayoutEffect, useMemo } from 'preact/hooks';
import { fieldError, type ParamMatch } from '../actions/refusal.ts';

export interface FormErrors {
  /** Why the form was last refused. */
  readonly message: Signal<string | null>;
  /** The number of fields that the message is about. If there is none, the form shows it. */
  readonly fields: Signal<number>;
  /** The parameters of each field that the form has shown, by the field's ID. */
  readonly params: Map<string, readonly ParamMatch[]>;
}

export const createFormErrors = (message = signal<string | null>(null)): FormErrors => ({
  message,
  fields: signal(0),
  params: new Map(),
});

export const hasFieldFor = ({ params }: FormErrors, message: string): boolean =>
  [...params.values()].flat().some((param) => fieldError(message, param) !== null);

export const FormErrorsContext = createContext(createFormErrors());

/** Returns the API's error for a field, until the user changes the value. The field gets the focus. */
export function useRefusal(id: string, params: readonly ParamMatch[], value: unknown): string | null {
  const { message, fields, params: known } = useContext(FormErrorsContext);
  known.set(id, params);
  const text = message.value;
  const error = (text && params.map((param) => fieldError(text, param)).find(Boolean)) || null;
  const refused_value = useMemo(() => value, [text]);
  useLayoutEffect(() => {
    if (error === null) return undefined;
    fields.value += 1;
    const control = document.getElementById(id);
    control?.closest('details')?.setAttribute('open', '');
    // A dialog that is closing would take the focus back.
    requestAnimationFrame(() => control?.focus());
    return () => {
      fields.value -= 1;
    };
  }, [error]);
  return value === refused_value ? error : null;
}

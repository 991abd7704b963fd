/** Carries an error from the API to the field that it is about. */
import { type Signal, signal } from '@preact/signals';
import { createContext } from 'preact';
import { useContext, useLayoutEffect, useMemo } from 'preact/hooks';
import { fieldError, type ParamMatch, type Refusal } from '../actions/refusal.ts';

export interface FormErrors {
  /** Why the form was last refused. */
  readonly refusal: Signal<Refusal | null>;
  /** The number of fields that the refusal is about. If there is none, the form shows it. */
  readonly fields: Signal<number>;
  /** The parameters of each field that the form has shown, by the field's ID. */
  readonly params: Map<string, readonly ParamMatch[]>;
}

export const createFormErrors = (refusal = signal<Refusal | null>(null)): FormErrors => ({
  refusal,
  fields: signal(0),
  params: new Map(),
});

export const hasFieldFor = ({ params }: FormErrors, refusal: Refusal): boolean =>
  [...params.values()].flat().some((param) => fieldError(refusal, param) !== null);

export const FormErrorsContext = createContext(createFormErrors());

/** Returns the API's error for a field, until the user changes the value. The field gets the focus. */
export function useRefusal(id: string, params: readonly ParamMatch[], value: unknown): string | null {
  const { refusal, fields, params: known } = useContext(FormErrorsContext);
  known.set(id, params);
  const refused = refusal.value;
  const error = (refused && params.map((param) => fieldError(refused, param)).find(Boolean)) || null;
  const refused_value = useMemo(() => value, [refused]);
  useLayoutEffect(() => {
    if (error === null) return undefined;
    fields.value += 1;
    const control = document.getElementById(id);
    control?.closest('details')?.setAttribute('open', '');
    // Focus in the next frame, because a dialog that is closing would take the focus back.
    requestAnimationFrame(() => control?.focus());
    return () => {
      fields.value -= 1;
    };
  }, [error]);
  return value === refused_value ? error : null;
}

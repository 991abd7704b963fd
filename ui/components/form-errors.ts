/** Carries an error from the API to the field that it is about. */
import { type Signal, signal } from '@preact/signals';
import { createContext } from 'preact';
import { useContext, useLayoutEffect, useMemo } from 'preact/hooks';
import { fieldError, type ParamMatch, type Refusal } from '../actions/refusal.ts';

export interface FormErrors {
  /** Why the form was last refused. */
  readonly refusal: Signal<Refusal | null>;
  /** Why the cluster would refuse the form as it is now. */
  readonly foreseen: Signal<Refusal | null>;
  /** The number of fields that the refusal is about. If there is none, the form shows it. */
  readonly fields: Signal<number>;
  /** The parameters of each field that the form has shown, by the field's ID. */
  readonly params: Map<string, readonly ParamMatch[]>;
}

export const createFormErrors = (refusal = signal<Refusal | null>(null)): FormErrors => ({
  refusal,
  foreseen: signal(null),
  fields: signal(0),
  params: new Map(),
});

export const hasFieldFor = ({ params }: FormErrors, refusal: Refusal): boolean =>
  [...params.values()].flat().some((param) => fieldError(refusal, param) !== null);

/** Passes a foreseen refusal on to the field that it is about. Returns whether there is such a field. */
export function useForeseen(errors: FormErrors, refusal: Refusal | null): boolean {
  useLayoutEffect(() => {
    errors.foreseen.value = refusal;
  }, [refusal?.text]);
  return refusal !== null && hasFieldFor(errors, refusal);
}

export const FormErrorsContext = createContext(createFormErrors());

/**
 * Returns the API's error for a field, until the user changes the value. The field gets the focus, unless the
 * error is only foreseen.
 */
export function useRefusal(id: string, params: readonly ParamMatch[], value: unknown): string | null {
  const { refusal, foreseen, fields, params: known } = useContext(FormErrorsContext);
  known.set(id, params);
  const refused = refusal.value;
  const errorOf = (found: Refusal | null): string | null =>
    (found && params.map((param) => fieldError(found, param)).find(Boolean)) || null;
  const [error, expected] = [errorOf(refused), errorOf(foreseen.value)];
  useLayoutEffect(() => {
    if (expected !== null) document.getElementById(id)?.closest('details')?.setAttribute('open', '');
  }, [expected]);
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
  return (value === refused_value && error) || expected;
}

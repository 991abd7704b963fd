/**
 * The types of cluster and HA parameters, as plain data. Schemas, opcode parameters and command-line options
 * are derived from them. They are not zod schemas, because the command line reads them and would start more
 * slowly with zod.
 */
import { limits } from './limits.ts';

/** A free-form parameter set (hvparams, beparams and so on). Missing keys are inherited. */
export type Params = { readonly [key: string]: string | number | boolean | null };

/** Where the data of a disk is. Only its disk template and its driver interpret the parts. */
export type LogicalId = readonly (string | number)[];

export type ValueType =
  | { readonly kind: 'boolean' }
  | { readonly kind: 'integer'; readonly min: number; readonly max: number }
  | { readonly kind: 'number'; readonly min: number; readonly max: number }
  | { readonly kind: 'choice'; readonly values: readonly string[] }
  | { readonly kind: 'text'; readonly max_chars: number }
  | { readonly kind: 'structured' };

type OfKind<K extends ValueType['kind']> = Extract<ValueType, { kind: K }>;

export const boolean: OfKind<'boolean'> = { kind: 'boolean' };

/**
 * The type of a parameter that is a list or an object. No schema or option is derived from this type, so each
 * layer needs its own code for such a parameter.
 */
export const structured: OfKind<'structured'> = { kind: 'structured' };

export const integer = (min: number, max: number): OfKind<'integer'> => ({ kind: 'integer', min, max });

export const number = (min: number, max: number): OfKind<'number'> => ({ kind: 'number', min, max });

export const text = (max_chars: number = limits.text_chars): OfKind<'text'> => ({ kind: 'text', max_chars });

export function choice<T extends string>(
  ...values: readonly T[]
): { readonly kind: 'choice'; readonly values: readonly T[] } {
  return { kind: 'choice', values };
}

/** The TypeScript type of the values that a {@link ValueType} describes. */
export type ValueOf<T extends ValueType> = T extends { readonly values: readonly (infer Choice)[] }
  ? Choice
  : {
      boolean: boolean;
      integer: number;
      number: number;
      choice: string;
      text: string;
      structured: unknown;
    }[T['kind']];

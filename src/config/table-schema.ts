/** Turns a table of parameters into zod schemas, and a zod schema into a read-only type. */
import * as z from 'zod';
import type { ValueOf, ValueType } from './value-types.ts';

/** Read-only at every depth. Optional properties and their comments are kept. */
export type Immutable<T> = T extends object ? { readonly [K in keyof T]: Immutable<T[K]> } : T;

/** The type of the values that a schema accepts. */
export type Infer<Schema extends z.ZodType> = Immutable<z.output<Schema>>;

interface Row {
  readonly type: ValueType;
  readonly optional?: true;
}

type Presence<R extends Row, Schema extends z.ZodType> = R extends { readonly optional: true }
  ? z.ZodExactOptional<Schema>
  : Schema;

type Shape<Table extends Readonly<Record<string, Row>>, Own> = {
  [K in keyof Table]: Presence<
    Table[K],
    K extends keyof Own ? Extract<Own[K], z.ZodType> : z.ZodType<ValueOf<Table[K]['type']>>
  >;
};

function schemaOf(name: string, type: ValueType): z.ZodType {
  switch (type.kind) {
    case 'boolean':
      return z.boolean();
    case 'integer':
      return z.int().min(type.min).max(type.max);
    case 'number':
      return z.number().min(type.min).max(type.max);
    case 'choice':
      return z.enum(type.values);
    case 'text':
      return z.string().max(type.max_chars);
    case 'structured':
      throw new Error(`parameter ${name} needs a schema of its own`);
  }
}

/**
 * Builds the zod shape for a table of parameters.
 * @param own The schemas of the parameters that are structured, or that need a stricter schema than their
 * type gives.
 */
export function shapeOf<
  Table extends Readonly<Record<string, Row>>,
  Own extends { readonly [K in keyof Table]?: z.ZodType },
>(table: Table, own: Own): Shape<Table, Own> {
  const entries = Object.entries(table).map(([name, { type, optional }]) => {
    const schema = own[name] ?? schemaOf(name, type);
    return [name, optional ? z.exactOptional(schema) : schema];
  });
  return Object.fromEntries(entries);
}

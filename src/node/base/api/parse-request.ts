/**
 * Validates a client's request against a schema, and limits the work and the error text for a large request
 * with many invalid values.
 */
import * as z from 'zod';
import { isSmall } from './paced.ts';

const max_issues = 20;
/** This is the mode of `z.validate`, which stops at the first value of a wrong type. */
const stop_early = { abortEarly: true } as z.core.ParseContext<z.core.$ZodIssue>;

export function parseRequest<T>(schema: z.ZodType<T>, given: unknown): z.ZodSafeParseResult<T> {
  return schema.safeParse(given, isSmall(given) ? undefined : stop_early);
}

/** Formats the first validation errors as one line. */
export function describeIssues({ issues }: z.ZodError): string {
  return z.prettifyError({ issues: issues.slice(0, max_issues) }).replaceAll('\n', ' ');
}

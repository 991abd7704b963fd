import type * as z from 'zod';
import { refuse, shown } from './refused.ts';

/** Checks `value` against a schema that changes nothing in it. */
export function checkShape(schema: z.ZodType, value: unknown, what: string): void {
  const outcome = schema.safeParse(value, { reportInput: true });
  if (outcome.success) return;
  const issue = outcome.error.issues[0]!;
  const keys = issue.path.map(String);
  // A user who changes a field knows its name, but not the name of the command.
  const path = (keys[0] === 'changes' && keys.length > 1 ? keys.slice(1) : [what, ...keys]).join('.');
  const got =
    issue.code === 'custom' || issue.code === 'unrecognized_keys' ? '' : ` (got ${shown(issue.input)})`;
  refuse('invalid', `${path}: ${issue.message}${got}`);
}

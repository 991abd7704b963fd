import type * as z from 'zod';
import { issueInfo } from '../../errors/error-info.ts';
import { refuse, shown } from './refused.ts';

/**
 * Checks `value` against a schema, and refuses the command with the first problem. The schema must not
 * transform the value, because the parsed result is discarded.
 */
export function checkShape(schema: z.ZodType, value: unknown, what: string): void {
  const outcome = schema.safeParse(value, { reportInput: true });
  if (outcome.success) return;
  const issue = outcome.error.issues[0]!;
  const keys = issue.path.map(String);
  // The command's name is left out of the path of a changed field, because the user only knows the field's
  // name.
  const path = (keys[0] === 'changes' && keys.length > 1 ? keys.slice(1) : [what, ...keys]).join('.');
  const got =
    issue.code === 'custom' || issue.code === 'unrecognized_keys' ? '' : ` (got ${shown(issue.input)})`;
  // A rule about several fields can name the one to correct.
  const blamed: string = (issue.code === 'custom' && issue.params?.['parameter']) || path;
  refuse('invalid', `${path}: ${issue.message}${got}`, issueInfo({ path: [blamed], message: issue.message }));
}

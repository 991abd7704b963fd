/** The question whether a standby would work, and its answer. Both also pass between the sites. */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { guest_settings } from './guest-settings.ts';

export const max_finding_chars = 500;
export const max_findings = 32;
const finding = z.string().max(max_finding_chars);

export const switchQuestion = z.object({
  instance: is.id,
  start: z.boolean(),
  /** The original's present parameters, which the newest point may lack. */
  guest: guest_settings.pick({ hvparams: true, beparams: true }).optional(),
});

export type SwitchQuestion = z.infer<typeof switchQuestion>;

export interface StandbyQuestion extends SwitchQuestion {
  /** The point whose settings it will have. Null if it keeps its own. */
  readonly point: string | null;
  /** A transfer comes first, and sets the standby up again. */
  readonly is_switch?: boolean;
}

export const standbyCheck = z.object({
  /** Why it would not start. */
  obstacle: z.nullable(finding),
  /** How it would differ from the original. The harmless ones come last. */
  warnings: z.array(finding).max(max_findings),
  /** Its node has not finished all checks, so asking again may find more. */
  is_pending: z.boolean(),
});

export type StandbyCheck = z.infer<typeof standbyCheck>;

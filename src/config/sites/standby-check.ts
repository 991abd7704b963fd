/**
 * The schemas of the request to check whether a standby (the stopped copy of an instance from another
 * cluster) could be started, and of the result. Both are also sent between the two clusters.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { guest_settings } from './guest-settings.ts';

export const max_finding_chars = 500;
export const max_findings = 32;
const finding = z.string().max(max_finding_chars);

export const switchQuestion = z.object({
  instance: is.id,
  start: z.boolean(),
  /**
   * The current parameters of the original instance, which may be newer than those in the newest recovery
   * point.
   */
  guest: guest_settings.pick({ hvparams: true, beparams: true }).optional(),
});

export type SwitchQuestion = z.infer<typeof switchQuestion>;

export interface StandbyQuestion extends SwitchQuestion {
  /**
   * The ID of the received backup (recovery point) whose settings the standby would get, or null if it keeps
   * its own.
   */
  readonly point: string | null;
  /**
   * Set if the check is for a planned move of the guest to the standby's cluster, which first transfers a new
   * recovery point and reconfigures the standby.
   */
  readonly is_switch?: boolean;
}

export const standbyCheck = z.object({
  /** The reason why the standby would not start, or null if none was found. */
  obstacle: z.nullable(finding),
  /** The ways in which the standby would differ from the original. The harmless ones come last. */
  warnings: z.array(finding).max(max_findings),
  /** True if the standby's node has not finished all checks, so that a repeated request may find more. */
  is_pending: z.boolean(),
});

export type StandbyCheck = z.infer<typeof standbyCheck>;

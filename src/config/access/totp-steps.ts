/**
 * Tracks which time steps of a user's one-time codes (TOTP) have been used, so that no code works twice. A
 * code that was accepted while the clock was far ahead must not lock the user out until that time. Therefore
 * the steps that a large clock jump has skipped stay usable. The functions have no side effects.
 */
import { levelHas } from '../levels.ts';
import type { Totp } from './user-schemas.ts';

/** A jump of more than this many steps (30 days) counts as a large clock jump. */
const long_leap_steps = 86_400;

export function isUnusedStep({ step: last, skipped }: Totp, step: number): boolean {
  return step > last || (skipped !== undefined && step > skipped.after && step < skipped.before);
}

export function withUsedStep(totp: Totp, step: number, level: number): Totp {
  const { secret, step: last } = totp;
  if (step - last > long_leap_steps && levelHas(level, 'the skipped steps of one-time codes'))
    return { secret, step, skipped: { after: last, before: step } };
  if (totp.skipped === undefined || step > last) return { ...totp, step };
  // The clock was set back, and this step is one of the skipped ones. Shrink the skipped range, but keep the
  // highest used step, so that its code cannot be used again.
  return { ...totp, skipped: { ...totp.skipped, after: step } };
}

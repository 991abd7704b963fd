/**
 * Which time steps of a user's one-time codes are used up. A code that was accepted while the clock was far
 * ahead must not lock the user out until that time, so the steps that a long leap has skipped stay usable.
 * Pure.
 */
import { levelHas } from '../levels.ts';
import type { Totp } from './user-schemas.ts';

/** 30 days. */
const long_leap_steps = 86_400;

export function isUnusedStep({ step: last, skipped }: Totp, step: number): boolean {
  return step > last || (skipped !== undefined && step > skipped.after && step < skipped.before);
}

export function withUsedStep(totp: Totp, step: number, level: number): Totp {
  const { secret, step: last } = totp;
  if (step - last > long_leap_steps && levelHas(level, 'the skipped steps of one-time codes'))
    return { secret, step, skipped: { after: last, before: step } };
  if (totp.skipped === undefined || step > last) return { ...totp, step };
  // The clock has gone back. Codes up to the last step have been used, so that step stays.
  return { ...totp, skipped: { ...totp.skipped, after: step } };
}

import type { Instance } from '../model.ts';
import { refuse } from '../store/refused.ts';

/** Refuses a command that was decided under another owner of the instance. null accepts any epoch. */
export function checkEpoch(instance: Instance, if_epoch: number | null): void {
  if (if_epoch !== null && instance.owner.epoch !== if_epoch) {
    refuse('stale', `instance ${instance.name} is in epoch ${instance.owner.epoch}: expected ${if_epoch}`);
  }
}

import type { Instance } from '../model.ts';
import { refuse } from '../store/refused.ts';

/**
 * Refuses a command if the instance's epoch is no longer `if_epoch`, which means that its owner has changed
 * since the command was prepared. Null accepts any epoch.
 */
export function checkEpoch(instance: Instance, if_epoch: number | null): void {
  if (if_epoch !== null && instance.owner.epoch !== if_epoch) {
    refuse('stale', `instance ${instance.name} is in epoch ${instance.owner.epoch}: expected ${if_epoch}`);
  }
}

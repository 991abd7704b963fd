/** Which of the problems that a host has found concern a guest. Pure. */
import type { StateView } from '../../config/api.ts';
import type { Instance } from '../../config/model.ts';
import type { HostProblem } from '../host-problems.ts';
import { networkKey, requirementsOf } from './requirements.ts';

/** Whether the problem keeps the guest from starting on that host, or cuts it off there. */
export function blocksGuest(
  state: StateView,
  { unmet, cuts_off = [] }: HostProblem,
  instance: Instance,
): boolean {
  const keys = [...(unmet ? [unmet.key] : []), ...cuts_off.map(networkKey)];
  return keys.length > 0 && requirementsOf(state, instance).some(({ key }) => keys.includes(key));
}

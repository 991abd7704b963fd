/** Errors that read the same for every hypervisor. */
import { DriverError } from '../types.ts';
import type { GuestSpec } from './types.ts';

type Identity = Pick<GuestSpec, 'uuid' | 'epoch'>;

export const notRunning = (name: string): DriverError =>
  new DriverError('not-found', `instance ${name} does not run on this host`);

export const stoppedMeanwhile = (name: string): DriverError =>
  new DriverError('not-found', `instance ${name} stopped while it was being started`);

export const stillRunning = (name: string): DriverError =>
  new DriverError('exists', `instance ${name} is still running, so nothing was removed`, 'stop it first');

export function otherGuestRunning(wanted: GuestSpec, running: Identity): DriverError {
  const shown = ({ uuid, epoch }: Identity): string => `UUID ${uuid}, epoch ${epoch}`;
  return new DriverError(
    'exists',
    `another guest named ${wanted.name} is already running (${shown(running)}; expected ${shown(wanted)})`,
    'stop that guest first',
  );
}

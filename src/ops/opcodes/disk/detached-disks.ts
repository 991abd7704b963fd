/** Finds detached disks by name or UUID. Disk names are not unique, so an ambiguous name is refused. */
import type { StateView } from '../../../config/api.ts';
import type { Disk } from '../../../config/model.ts';
import { shorten, wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';

/**
 * Returns all detached disks that `ref` matches. If `ref` is the UUID of a disk, it is not tried as a name.
 */
export function findDetached(state: StateView, ref: string): readonly Disk[] {
  const exact = state.get('disks', ref);
  const found = exact ? [exact] : state.find('disks', `name ${ref}`);
  return found.filter(({ detached }) => detached !== undefined);
}

/** @throws OpError unless `ref` matches exactly one detached disk. */
export function needDetached(state: StateView, ref: string): Disk {
  const found = findDetached(state, ref);
  if (found.length === 1) return found[0]!;
  if (found.length > 1)
    throw wrongInput(
      `${found.length} detached disks are named ${shorten(ref)}: specify the UUID instead; see skein disk list`,
    );
  throw wrongInput(`there is no detached disk ${shorten(ref)}; see skein disk list`);
}

/**
 * Returns the disk that the fields of an `attach` change refer to. If `skein_from` is given, it must be the
 * instance that last had the disk.
 */
export function diskToAttach(state: StateView, fields: Readonly<Record<string, unknown>>): Disk {
  const { uuid, name, skein_from, ...others } = fields;
  const ref = uuid ?? name;
  if (typeof ref !== 'string' || Object.keys(others).length > 0)
    throw wrongInput(
      `invalid parameters for attach, ${shorten(fields)}: expected only the uuid or the name of a disk`,
    );
  const disk = needDetached(state, ref);
  if (skein_from !== undefined && skein_from !== disk.detached?.from)
    throw new OpError(
      'OpPrereqError',
      `disk ${disk.uuid} has been attached to another instance in the meantime`,
      'wrong_state',
    );
  return disk;
}

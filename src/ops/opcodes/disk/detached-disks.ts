/**
 * Finding disks that no instance has, by name or UUID. Names are nobody's alone: one that several have is
 * refused.
 */
import type { StateView } from '../../../config/api.ts';
import type { Disk } from '../../../config/model.ts';
import { shorten, wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';

/** All that a word may mean; a UUID is never taken for a name. */
export function findDetached(state: StateView, ref: string): readonly Disk[] {
  const exact = state.get('disks', ref);
  const found = exact ? [exact] : state.find('disks', `name ${ref}`);
  return found.filter(({ detached }) => detached !== undefined);
}

/** @throws OpError unless it means one */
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
 * The disk that the fields of an `attach` name. `skein_from`: only if it is still that instance which had it
 * last.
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

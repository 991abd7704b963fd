/**
 * Converts the `hv_state` and `disk_state` of the cluster, a group or a node for an import from Ganeti or an
 * export to it. These "static state" fields are what operators have recorded about the resources of hosts.
 */

import { disk_state_keys, hv_state_keys } from '../config/defaults.ts';
import { hypervisor_names } from '../config/hypervisors/index.ts';
import type { Params, StaticState } from '../config/model.ts';
import type { Notes } from './notes.ts';

type Sets = Readonly<Record<string, Params>>;

/** Converts Ganeti's static state to opcode parameters. A parameter is omitted if it would be empty. */
export function takeState(
  { hv_state_static = {}, disk_state_static = {} }: StaticState,
  about: string,
  notes: Notes,
): { readonly hv_state?: Sets; readonly disk_state?: { readonly plain: Sets } } {
  function taken(what: string, sets: Sets, keys: readonly string[], isKnown: (name: string) => boolean) {
    const kept = Object.entries(sets).filter(([name, set]) => {
      const fits = Object.entries(set).every(
        ([key, value]) => keys.includes(key) && Number.isSafeInteger(value) && Number(value) >= 0,
      );
      if (!isKnown(name))
        notes.add(about, `${what} of ${name} is not imported: Skein does not support ${name}`);
      else if (!fits)
        notes.add(about, `${what} of ${name} is not imported: expected whole numbers for ${keys.join(', ')}`);
      return fits && isKnown(name);
    });
    return kept.length === 0 ? null : Object.fromEntries(kept);
  }
  const hv_state = taken('hv_state', hv_state_static, hv_state_keys, (name) =>
    hypervisor_names.includes(name),
  );
  const plain = taken(
    'disk_state',
    ofPlain(disk_state_static, about, notes) ?? {},
    disk_state_keys,
    () => true,
  );
  return { ...(hv_state && { hv_state }), ...(plain && { disk_state: { plain } }) };
}

/** Converts Skein's static state to the fields of Ganeti's objects. */
export function stateThere(
  { hv_state_static = {}, disk_state_static = {} }: StaticState,
  about: string,
  notes: Notes,
): StaticState {
  const plain = ofPlain(disk_state_static, about, notes);
  return { hv_state_static, disk_state_static: plain ? { plain } : {} };
}

function ofPlain({ plain, ...others }: Readonly<Record<string, Sets>>, about: string, notes: Notes) {
  for (const kind of Object.keys(others))
    notes.add(about, `disk_state of ${kind} is not exported: Ganeti only has it for plain`);
  return plain;
}

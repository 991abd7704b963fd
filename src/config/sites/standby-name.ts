/**
 * Chooses the name of a standby, the local copy of an instance from another cluster. It needs a different
 * name if another instance here already has the original's name.
 */

import type { StateView } from '../api.ts';
import type { SiteReplica } from './replica.ts';

const isFree = (state: StateView, name: string): boolean =>
  state.find('instances', `name ${name}`).length === 0;

/** Returns an unused name that is derived from the name and the UUID, such as `web-1f0c2a9e.example.org`. */
export function spareName(state: StateView, name: string, uuid: string): string {
  const [host = '', ...domain] = name.split('.');
  const stem = `${host.slice(0, 48)}-${uuid.replace(/[^\da-z]/g, '').slice(0, 8)}`;
  for (let count = 1; ; count++) {
    const spare = [count === 1 ? stem : `${stem}-${count}`, ...(name.length < 230 ? domain : [])].join('.');
    if (isFree(state, spare)) return spare;
  }
}

/**
 * Returns the name that the instance had when it was removed here, or otherwise the name with which it was
 * first replicated.
 */
export const lastName = ({ absent, folder }: SiteReplica): string => absent?.name ?? folder;

/**
 * Returns the name of the record's instance, or the name that the instance would get if it were created now.
 */
export function replicaName(state: StateView, replica: SiteReplica): string {
  const name = lastName(replica);
  return (
    state.get('instances', replica.instance)?.name ??
    (isFree(state, name) ? name : spareName(state, name, replica.instance))
  );
}

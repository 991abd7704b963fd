/** The name of a standby whose own name another instance has. Pure. */

import type { StateView } from '../api.ts';
import type { SiteReplica } from './replica.ts';

const isFree = (state: StateView, name: string): boolean =>
  state.find('instances', `name ${name}`).length === 0;

/** Such as `web-1f0c2a9e.example.org`. */
export function spareName(state: StateView, name: string, uuid: string): string {
  const [host = '', ...domain] = name.split('.');
  const stem = `${host.slice(0, 48)}-${uuid.replace(/[^\da-z]/g, '').slice(0, 8)}`;
  for (let count = 1; ; count++) {
    const spare = [count === 1 ? stem : `${stem}-${count}`, ...(name.length < 230 ? domain : [])].join('.');
    if (isFree(state, spare)) return spare;
  }
}

/** The name that it had when its instance was removed, or with which it arrived. */
export const lastName = ({ absent, folder }: SiteReplica): string => absent?.name ?? folder;

/** The name of its instance, or the one under which it would be created. */
export function replicaName(state: StateView, replica: SiteReplica): string {
  const name = lastName(replica);
  return (
    state.get('instances', replica.instance)?.name ??
    (isFree(state, name) ? name : spareName(state, name, replica.instance))
  );
}

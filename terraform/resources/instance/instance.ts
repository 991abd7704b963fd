/** The Terraform resource `skein_instance`. */

import { hasRole, needRight } from '../../cluster/session.ts';
import { refuseLostNicFilters } from '../lost-filter.ts';
import { byJobs, type Resource } from '../resource.ts';
import { attributes, type Instance, status } from './attributes.ts';
import { checkCreate, checkUpdate } from './checks.ts';
import { runIfPrimary } from './if-primary.ts';
import { changes, creation, removal } from './opcodes.ts';
import { readInstance } from './read.ts';
import { remove } from './remove.ts';

export const instance: Resource<Instance> = {
  type: 'skein_instance',
  about: 'A virtual machine.',
  id_field: 'uuid',
  filtered_by: 'instance',
  attributes,
  status,
  checks_without: ['description', 'image', 'iso', 'nic', 'ssh_keys', 'user_data', 'dns_servers', 'tags'],
  read: readInstance,
  ...byJobs<Instance>({
    create: (wanted) => [creation(wanted)],
    update: changes,
    remove: (present) => [removal(present)],
  }),
  update: (context, present, wanted) => runIfPrimary(context, changes(present, wanted)),
  remove,
  whyInactive({ name, site_role }) {
    if (site_role === 'standby') return `${name} is a standby at this site`;
    return site_role === 'diverged' ? `${name} has diverged from the other site` : null;
  },
  refuseLosses: refuseLostNicFilters,
  checkCreate,
  checkUpdate,
  async checkRemove({ session }, { name, project }) {
    if (!hasRole(session, project, 'operator')) needRight(session, 'instance', 'remove', name);
  },
};

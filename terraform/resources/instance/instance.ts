/** `skein_instance`. */

import { byJobs, type Resource } from '../resource.ts';
import { attributes, type Instance, status } from './attributes.ts';
import { checkCreate, checkUpdate } from './checks.ts';
import { changes, creation } from './opcodes.ts';
import { readInstance } from './read.ts';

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
    remove: ({ id }) => [{ OP_ID: 'OP_INSTANCE_REMOVE', instance_name: id }],
  }),
  checkCreate,
  checkUpdate,
};

/** The routes under `/2/groups` and `/2/networks`. */

import { type Method, type Resource, type Submission, submits } from '../resource.ts';
import { listing, tagsOf } from './listing.ts';

type More = Partial<Omit<Submission, 'opcode' | 'about'>>;

/**
 * Returns a builder for routes that submit an opcode for the object in the path.
 * @param parameter The opcode parameter that names the object.
 */
const actOn =
  (base: string, parameter: string) =>
  (method: Method, verb: string, opcode: string, about: string, more: More = {}): Resource => {
    const { fixed = () => ({}), ...rest } = more;
    return submits(method, `${base}/{name}${verb}`, {
      opcode,
      about,
      ...rest,
      fixed: (request) => ({ [parameter]: request.path['name'], ...fixed(request) }),
    });
  };

const group = actOn('/2/groups', 'group_name');
const network = actOn('/2/networks', 'network_name');
const dry: More = { query: ['dry-run'] };
const dry_body: More = { ...dry, body: true };

export const group_resources: readonly Resource[] = [
  ...listing('/2/groups', 'group', 'name'),
  submits('POST', '/2/groups', {
    opcode: 'OP_GROUP_ADD',
    about: 'Creates a node group',
    query: ['dry-run'],
    body: true,
    renamed: { name: 'group_name' },
    fixed: () => ({}),
  }),
  group('DELETE', '', 'OP_GROUP_REMOVE', 'Removes an empty group', dry),
  group('PUT', '/modify', 'OP_GROUP_SET_PARAMS', 'Modifies the policy and parameters of the group', {
    body: true,
    renamed: {
      custom_ndparams: 'ndparams',
      custom_ipolicy: 'ipolicy',
      custom_diskparams: 'diskparams',
    },
  }),
  group('PUT', '/rename', 'OP_GROUP_RENAME', 'Renames the group', dry_body),
  group('PUT', '/assign-nodes', 'OP_GROUP_ASSIGN_NODES', 'Assigns nodes to the group', {
    query: ['dry-run', 'force'],
    body: true,
    fixed: ({ query }) => ({ force: query.flag('force') }),
  }),
  ...tagsOf('/2/groups', 'nodegroup'),
];

export const network_resources: readonly Resource[] = [
  ...listing('/2/networks', 'network', 'name'),
  submits('POST', '/2/networks', {
    opcode: 'OP_NETWORK_ADD',
    about: 'Creates a network',
    query: ['dry-run'],
    body: true,
    renamed: { name: 'network_name' },
    fixed: () => ({}),
  }),
  network('DELETE', '', 'OP_NETWORK_REMOVE', 'Removes a network that no group uses', dry),
  network('PUT', '/connect', 'OP_NETWORK_CONNECT', 'Connects the network to a node group', dry_body),
  network(
    'PUT',
    '/disconnect',
    'OP_NETWORK_DISCONNECT',
    'Disconnects the network from a node group',
    dry_body,
  ),
  network('PUT', '/modify', 'OP_NETWORK_SET_PARAMS', 'Modifies the gateway and reserved addresses', {
    body: true,
  }),
  network('PUT', '/rename', 'OP_NETWORK_RENAME', 'Renames the network', dry_body),
  ...tagsOf('/2/networks', 'network'),
];

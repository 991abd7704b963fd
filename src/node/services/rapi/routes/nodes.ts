/** The routes under `/2/nodes`. */

import { HttpError, shortened } from '../../../base/api/http-error.ts';
import { bodyOf } from '../body-schema.ts';
import { dictBody } from '../request.ts';
import {
  fillOpcode,
  get,
  type Method,
  type Resource,
  type Submission,
  sourceOf,
  submits,
} from '../resource.ts';
import { findRow, listing, tagsOf } from './listing.ts';

const base = '/2/nodes';

/** Maps the letter in the query field `role` to the name of the role. */
const roles: Readonly<Record<string, string>> = {
  M: 'master',
  C: 'master-candidate',
  R: 'regular',
  D: 'drained',
  O: 'offline',
};

/** The node flags that setting each role changes. Flags that are not listed keep their values. */
const flags_of_role: Readonly<Record<string, Readonly<Record<string, boolean>>>> = {
  regular: { master_candidate: false, offline: false, drained: false },
  'master-candidate': { master_candidate: true },
  drained: { drained: true },
  offline: { offline: true },
};

function act(
  method: Method,
  verb: string,
  opcode: string,
  about: string,
  more: Partial<Omit<Submission, 'opcode' | 'about'>> = {},
): Resource {
  const { fixed = () => ({}), ...rest } = more;
  return submits(method, `${base}/{name}${verb}`, {
    opcode,
    about,
    ...rest,
    fixed: (request) => ({ node_name: request.path['name'], ...fixed(request) }),
  });
}

const migrate: Resource = {
  method: 'POST',
  path: `${base}/{name}/migrate`,
  access: 'write',
  about: 'Migrates all instances off the node; the job result lists the migration jobs',
  query: ['live', 'mode', 'reason'],
  opcodes: ['OP_NODE_MIGRATE'],
  schema: () => bodyOf('OP_NODE_MIGRATE', ['node_name']),
  answer(request, cluster) {
    const { query } = request;
    if (query.has('live') && query.has('mode'))
      throw new HttpError(400, "Only one of 'live' and 'mode' should be passed");
    const body = dictBody(request.body);
    const mode = query.has('live') ? (query.flag('live') ? 'live' : 'non-live') : query.text('mode');
    const fixed = { node_name: request.path['name'], ...(mode === null ? {} : { mode }) };
    return cluster.submit(request, sourceOf(migrate.path), [fillOpcode('OP_NODE_MIGRATE', body, fixed)]);
  },
};

const setRole: Resource = {
  schema: () => ({ enum: Object.keys(flags_of_role) }),
  ...act('PUT', '/role', 'OP_NODE_SET_PARAMS', 'Sets the node role; the body is the name of the role', {
    query: ['force', 'auto-promote'],
    fixed: ({ query, body }) => {
      const flags = typeof body === 'string' ? flags_of_role[body] : undefined;
      if (!flags)
        throw new HttpError(
          400,
          typeof body === 'string'
            ? `Can't set '${body}' role`
            : `Body contents: found ${shortened(body)}, expected one of ${Object.keys(flags_of_role).join(', ')}`,
        );
      return { ...flags, force: query.flag('force'), auto_promote: query.flag('auto-promote') };
    },
  }),
};

export const node_resources: readonly Resource[] = [
  ...listing(base, 'node', 'id'),
  act('POST', '/powercycle', 'OP_NODE_POWERCYCLE', 'Reboots the node immediately', {
    query: ['force'],
    fixed: ({ query }) => ({ force: query.flag('force') }),
  }),
  get(
    `${base}/{name}/role`,
    'Returns the node role',
    async (request, cluster) => {
      const { role } = await findRow(request, cluster, 'node', ['role']);
      return roles[String(role)] ?? null;
    },
    { result: () => ({ enum: Object.values(roles) }) },
  ),
  setRole,
  act(
    'POST',
    '/evacuate',
    'OP_NODE_EVACUATE',
    'Evacuates the node; the job result lists the jobs that move the instances',
    {
      query: ['dry-run'],
      body: true,
    },
  ),
  migrate,
  act('POST', '/modify', 'OP_NODE_SET_PARAMS', 'Modifies node flags and parameters', { body: true }),
  {
    ...submits('GET', `${base}/{name}/storage`, {
      opcode: 'OP_NODE_QUERY_STORAGE',
      about: 'Submits a job whose result lists the storage units of the node',
      query: ['storage_type', 'output_fields'],
      fixed: ({ path, query }) => {
        query.needText('output_fields');
        return {
          nodes: [path['name']],
          storage_type: query.text('storage_type') || null,
          output_fields: query.list('output_fields'),
        };
      },
    }),
  },
  act(
    'PUT',
    '/storage/modify',
    'OP_NODE_MODIFY_STORAGE',
    'Sets whether new disks can be allocated on a storage unit',
    {
      query: ['storage_type', 'name', 'allocatable'],
      fixed: ({ query }) => ({
        storage_type: query.needText('storage_type'),
        name: query.needText('name'),
        changes: query.has('allocatable') ? { allocatable: query.flag('allocatable') } : {},
      }),
    },
  ),
  act('PUT', '/storage/repair', 'OP_REPAIR_NODE_STORAGE', 'Repairs a storage unit', {
    query: ['storage_type', 'name'],
    fixed: ({ query }) => ({
      storage_type: query.needText('storage_type'),
      name: query.needText('name'),
    }),
  }),
  ...tagsOf(base, 'node'),
];

/** The routes under `/2/instances`. */

import { HttpError, shortened } from '../../../base/api/http-error.ts';
import { listOf, text } from '../answer-schema.ts';
import { bodyOf, objectOf } from '../body-schema.ts';
import { type Dict, dictBody, isDict, type RapiRequest } from '../request.ts';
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

const base = '/2/instances';
const create_names = { os: 'os_type', name: 'instance_name' } as const;

/** Builds a route that submits one opcode for the instance in the path. */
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
    fixed: (request) => ({ instance_name: request.path['name'], ...fixed(request) }),
  });
}

/**
 * Builds `OP_INSTANCE_CREATE` from a request body. Old clients separate `usb_devices` with spaces, which are
 * converted to commas.
 */
function createOpcode(body: Dict, dry_run: boolean) {
  const hvparams = body['hvparams'];
  const usb = isDict(hvparams) ? hvparams['usb_devices'] : undefined;
  const fixed =
    typeof usb === 'string'
      ? { ...body, hvparams: { ...(hvparams as Dict), usb_devices: usb.trim().replace(/\s+/g, ',') } }
      : body;
  // With `no_install` the instance is not started, because the client is about to fill the disks itself.
  const down = body['no_install'] === true ? { start: false } : {};
  return fillOpcode('OP_INSTANCE_CREATE', { ...fixed, ...down }, { dry_run }, create_names);
}

const createBody = () => bodyOf('OP_INSTANCE_CREATE', ['dry_run'], create_names);

const create: Resource = {
  method: 'POST',
  path: base,
  access: 'write',
  about: 'Creates an instance; `__version__` must be 1',
  query: ['dry-run', 'reason'],
  opcodes: ['OP_INSTANCE_CREATE'],
  schema() {
    const { properties, required } = createBody();
    return objectOf({ __version__: { const: 1 }, ...properties }, ['__version__', ...required]);
  },
  answer(request, cluster) {
    const { __version__: version = 0, ...body } = dictBody(request.body);
    if (version === 0) throw new HttpError(400, 'Instance creation request version 0 is no longer supported');
    if (version !== 1) throw new HttpError(400, `Unsupported request data version ${shortened(version)}`);
    return cluster.submit(request, 'instances', [createOpcode(body, request.query.flag('dry-run'))]);
  },
};

const createMany: Resource = {
  method: 'POST',
  path: '/2/instances-multi-alloc',
  access: 'write',
  about: 'Places several instances at once and creates them',
  query: ['dry-run', 'reason'],
  opcodes: ['OP_INSTANCE_MULTI_ALLOC'],
  schema() {
    const { properties } = bodyOf('OP_INSTANCE_MULTI_ALLOC', ['dry_run']);
    return objectOf({ ...properties, instances: { type: 'array', items: createBody() } }, ['instances']);
  },
  answer(request, cluster) {
    const { instances, ...body } = dictBody(request.body);
    if (!Array.isArray(instances) || !instances.every(isDict))
      throw new HttpError(
        400,
        `Invalid body parameters: instances is ${shortened(instances)}, expected a list`,
      );
    const dry_run = request.query.flag('dry-run');
    const each = instances.map((one) => createOpcode(one, dry_run));
    const op = fillOpcode('OP_INSTANCE_MULTI_ALLOC', body, { instances: each, dry_run });
    return cluster.submit(request, 'instances_multi_alloc', [op]);
  },
};

const reinstall: Resource = {
  method: 'POST',
  path: `${base}/{name}/reinstall`,
  access: 'write',
  about: 'Stops the instance, reinstalls its OS, and starts it unless `start` is false',
  query: ['os', 'nostartup', 'reason'],
  opcodes: ['OP_INSTANCE_SHUTDOWN', 'OP_INSTANCE_REINSTALL', 'OP_INSTANCE_STARTUP'],
  // Ganeti ignores other keys here, and clients send some, such as `clear_osparams`.
  schema: () => ({
    ...objectOf({ os: { type: 'string' }, osparams: { type: 'object' }, start: { type: 'boolean' } }),
    additionalProperties: true,
  }),
  answer(request, cluster) {
    const { query } = request;
    const old_way = query.has('os') || query.has('nostartup');
    if (old_way && Object.keys(dictBody(request.body)).length > 0)
      throw new HttpError(400, "Can't combine query and body parameters");
    const {
      start = true,
      os,
      osparams,
    } = old_way ? { os: query.text('os'), start: !query.flag('nostartup') } : dictBody(request.body);
    if (typeof start !== 'boolean')
      throw new HttpError(
        400,
        `Invalid body parameters: start is ${shortened(start)}, expected true or false`,
      );
    const which = { instance_name: request.path['name'] };
    const ops = [
      fillOpcode('OP_INSTANCE_SHUTDOWN', {}, which),
      fillOpcode('OP_INSTANCE_REINSTALL', { os_type: os, osparams }, which),
      ...(start ? [fillOpcode('OP_INSTANCE_STARTUP', {}, which)] : []),
    ];
    return cluster.submit(request, 'instances_name_reinstall', ops);
  },
};

/** Accepts disk numbers either as a string such as `0,1` or as a list. */
function diskNumbers(given: unknown): unknown {
  if (typeof given !== 'string') return given;
  return given
    .split(',')
    .filter((text) => text.trim() !== '')
    .map((text) => {
      if (/^\s*\d{1,3}\s*$/.test(text)) return Number(text);
      throw new HttpError(400, `Invalid disk index passed: ${shortened(text)}`);
    });
}

const replaceDisks: Resource = {
  method: 'POST',
  path: `${base}/{name}/replace-disks`,
  access: 'write',
  about:
    'Replaces the secondary replica of mirrored disks; takes parameters in the body or, for old clients, in the query',
  query: ['mode', 'disks', 'remote_node', 'iallocator', 'early_release', 'reason'],
  opcodes: ['OP_INSTANCE_REPLACE_DISKS'],
  schema: () => bodyOf('OP_INSTANCE_REPLACE_DISKS', ['instance_name']),
  answer(request, cluster) {
    const { query } = request;
    const from_query = () => ({
      ...Object.fromEntries(
        ['mode', 'disks', 'remote_node', 'iallocator'].map((name) => [name, query.text(name) || null]),
      ),
      ...(query.has('early_release') ? { early_release: query.flag('early_release') } : {}),
    });
    const sent = dictBody(request.body);
    const { disks, ...body }: Dict = Object.keys(sent).length === 0 ? from_query() : sent;
    const params = disks === undefined ? body : { ...body, disks: diskNumbers(disks) };
    const op = fillOpcode('OP_INSTANCE_REPLACE_DISKS', params, { instance_name: request.path['name'] });
    return cluster.submit(request, sourceOf(replaceDisks.path), [op]);
  },
};

const growDisk = submits('POST', `${base}/{name}/disk/{#disk}/grow`, {
  opcode: 'OP_INSTANCE_GROW_DISK',
  about: 'Grows a disk by `amount` MiB, or to that size with `absolute`',
  body: true,
  fixed: ({ path }) => ({ instance_name: path['name'], disk: Number(path['disk']) }),
});

const moveDisks = submits('POST', `${base}/{name}/move-disks`, {
  opcode: 'OP_INSTANCE_MOVE_DISK',
  about: 'Moves `disks` to the storage pool `pool`',
  body: true,
  fixed: ({ path }) => ({ instance_name: path['name'] }),
});

const integer = { type: 'integer' };

/** Returns how to connect to the serial or graphical console of a running instance. */
const console = get(
  `${base}/{name}/console`,
  'Returns how to connect to the console',
  async (request, cluster) => {
    const { oper_state, console } = await findRow(request, cluster, 'instance', ['oper_state', 'console']);
    if (oper_state !== true) throw new HttpError(503, 'Instance console unavailable');
    return console;
  },
  {
    access: 'read',
    result: () =>
      objectOf(
        {
          instance: text,
          kind: text,
          message: text,
          host: text,
          user: text,
          command: listOf(text),
          port: integer,
          display: integer,
        },
        ['instance', 'kind'],
      ),
  },
);

type Flags = (request: RapiRequest) => Dict;
const flags =
  (names: Readonly<Record<string, string>>): Flags =>
  ({ query }) =>
    Object.fromEntries(Object.entries(names).map(([arg, param]) => [param, query.flag(arg)]));

export const instance_resources: readonly Resource[] = [
  ...listing(base, 'instance', 'id'),
  create,
  createMany,
  act('DELETE', '', 'OP_INSTANCE_REMOVE', 'Removes the instance and its disks', {
    query: ['dry-run'],
    body: true,
    fixed: () => ({ ignore_failures: false }),
  }),
  {
    ...submits('GET', `${base}/{name}/info`, {
      opcode: 'OP_INSTANCE_QUERY_DATA',
      about: 'Submits a job whose result is detailed information about the instance',
      query: ['static'],
      fixed: ({ path, query }) => ({ instances: [path['name']], static: query.flag('static') }),
    }),
    // This route needs only read access although it submits a job, because Ganeti does not require write
    // access for it either.
    access: 'read',
  },
  act('POST', '/reboot', 'OP_INSTANCE_REBOOT', 'Reboots the instance; `type` is soft, hard or full', {
    query: ['type', 'ignore_secondaries', 'dry-run'],
    body: true,
    fixed: ({ query }) => ({
      reboot_type: query.text('type') ?? 'hard',
      ignore_secondaries: query.flag('ignore_secondaries'),
    }),
  }),
  act('PUT', '/startup', 'OP_INSTANCE_STARTUP', 'Starts the instance', {
    query: ['force', 'no_remember', 'dry-run'],
    fixed: flags({ force: 'force', no_remember: 'no_remember' }),
  }),
  act('PUT', '/shutdown', 'OP_INSTANCE_SHUTDOWN', 'Shuts the instance down', {
    query: ['no_remember', 'dry-run'],
    body: true,
    fixed: flags({ no_remember: 'no_remember' }),
  }),
  reinstall,
  replaceDisks,
  act('PUT', '/activate-disks', 'OP_INSTANCE_ACTIVATE_DISKS', 'Activates the disks on the primary node', {
    query: ['ignore_size'],
    fixed: flags({ ignore_size: 'ignore_size' }),
  }),
  act('PUT', '/deactivate-disks', 'OP_INSTANCE_DEACTIVATE_DISKS', 'Deactivates the disks', {
    query: ['force'],
    fixed: flags({ force: 'force' }),
  }),
  act('POST', '/recreate-disks', 'OP_INSTANCE_RECREATE_DISKS', 'Re-creates missing disks as empty disks', {
    body: true,
  }),
  growDisk,
  moveDisks,
  act('PUT', '/prepare-export', 'OP_BACKUP_PREPARE', 'Creates keys for an export to another cluster', {
    query: ['mode'],
    fixed: ({ query }) => ({ mode: query.text('mode') }),
  }),
  act('PUT', '/export', 'OP_BACKUP_EXPORT', 'Exports the instance', {
    body: true,
    renamed: { destination: 'target_node' },
  }),
  act('DELETE', '/export', 'OP_BACKUP_REMOVE', 'Removes the exports of the instance'),
  act('PUT', '/migrate', 'OP_INSTANCE_MIGRATE', 'Live-migrates the instance', { body: true }),
  act('PUT', '/failover', 'OP_INSTANCE_FAILOVER', 'Stops the instance and starts it on another node', {
    body: true,
  }),
  act('PUT', '/rename', 'OP_INSTANCE_RENAME', 'Renames the instance', { body: true }),
  act('PUT', '/modify', 'OP_INSTANCE_SET_PARAMS', 'Modifies parameters, NICs and disks', {
    body: true,
    renamed: { custom_beparams: 'beparams', custom_hvparams: 'hvparams' },
  }),
  console,
  ...tagsOf(base, 'instance'),
];

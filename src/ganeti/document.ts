/**
 * Parses and validates Ganeti's configuration file (`config.data`), versions 2.16 to 3.1. The fields that the
 * import uses are checked strictly. Other fields are ignored, so that a field from another release causes no
 * error. Each error gives the path in the document, the value found and what was expected.
 */
import * as z from 'zod';
import { max_interval_us } from '../config/cluster/data-collectors.ts';
import { parseJson } from '../text/decode.ts';

/** The document is invalid. `problems` is never empty, and the message contains the first problem. */
export class DocumentError extends Error {
  readonly problems: readonly string[];
  constructor(problems: readonly string[]) {
    const more = problems.length > 1 ? ` (and ${problems.length - 1} more like this)` : '';
    super(`${problems[0]}${more}`);
    this.name = 'DocumentError';
    this.problems = problems;
  }
}

/**
 * The maximum number of problems to report. A file that is not a Ganeti configuration at all can have
 * thousands.
 */
const max_problems = 20;

const scalar = z.union([z.string(), z.number(), z.boolean(), z.null()], {
  error: 'expected text, a number, true or false',
});
const params = z.record(z.string(), scalar);
const optional = <T extends z.ZodType>(schema: T) => z.nullish(schema);
/** Ganeti omits an empty list or dictionary, or writes it as null. `list` and `record` read both as empty. */
const list = <T extends z.ZodType>(of: T) =>
  z.nullish(z.array(of)).transform((given): readonly z.infer<T>[] => given ?? []);
const record = <T extends z.ZodType>(of: T) =>
  z.nullish(z.record(z.string(), of)).transform((given): Readonly<Record<string, z.infer<T>>> => given ?? {});
const tags = list(z.string());
const set = record(scalar);
const sets = record(params);
const states = { hv_state_static: sets, disk_state_static: record(sets) };
const time = optional(z.number().min(0));

const item = { uuid: z.string().min(1), serial_no: z.int().min(1), ctime: time, mtime: time, tags };

const disk = z.looseObject({
  ...item,
  dev_type: z.string().min(1),
  size: z.int().min(1),
  mode: optional(z.enum(['rw', 'ro'])),
  name: optional(z.string()),
  logical_id: list(scalar),
  // An import that copies the disks (without --in-place) reads neither `params` nor `spindles`, so invalid
  // values in them must not make it fail.
  params: set.catch({}),
  spindles: optional(z.int().min(0)).catch(null),
  children: list(z.looseObject({ dev_type: z.string(), logical_id: list(scalar) })),
});

const nic = z.looseObject({
  uuid: z.string().min(1),
  name: optional(z.string()),
  mac: z.string(),
  ip: optional(z.string()),
  network: optional(z.string()),
  nicparams: set,
});

const instance = z.looseObject({
  ...item,
  name: z.string().min(1),
  primary_node: optional(z.string()),
  os: optional(z.string()),
  hypervisor: z.string().min(1),
  hvparams: set,
  beparams: set,
  osparams: set,
  osparams_private: record(z.unknown()),
  admin_state: z.enum(['up', 'down', 'offline']),
  admin_state_source: optional(z.enum(['admin', 'user'])),
  disks: z.array(z.string()),
  nics: list(nic),
  forthcoming: optional(z.boolean()),
});

const node = z.looseObject({
  ...item,
  ...states,
  name: z.string().min(1),
  primary_ip: z.string().min(1),
  secondary_ip: optional(z.string()),
  group: z.string(),
  offline: optional(z.boolean()),
  drained: optional(z.boolean()),
  master_capable: optional(z.boolean()),
  vm_capable: optional(z.boolean()),
  ndparams: set,
});

const ipolicy = record(z.unknown());

const group = z.looseObject({
  ...item,
  ...states,
  name: z.string().min(1),
  alloc_policy: z.enum(['preferred', 'last_resort', 'unallocable']),
  ndparams: set,
  diskparams: sets,
  ipolicy,
  networks: sets,
});

const bits = optional(z.string().regex(/^[01]*$/, 'expected a string of 0s and 1s, one for each address'));
const network = z.looseObject({
  ...item,
  name: z.string().min(1),
  network: optional(z.string()),
  gateway: optional(z.string()),
  network6: optional(z.string()),
  gateway6: optional(z.string()),
  mac_prefix: optional(z.string()),
  reservations: bits,
  ext_reservations: bits,
});

const cluster = z.looseObject({
  ...item,
  ...states,
  cluster_name: z.string().min(1),
  master_ip: optional(z.string()),
  master_node: optional(z.string()).catch(null),
  volume_group_name: optional(z.string()).catch(null),
  highest_used_port: optional(z.int()).catch(null),
  mac_prefix: z.string(),
  enabled_hypervisors: z.array(z.string()),
  enabled_disk_templates: z.array(z.string()),
  hvparams: sets,
  os_hvp: record(z.record(z.string(), params)),
  beparams: sets,
  nicparams: sets,
  ndparams: set,
  diskparams: sets,
  ipolicy,
  osparams: sets,
  osparams_private_cluster: record(record(z.unknown())),
  candidate_pool_size: z.int().min(1),
  max_running_jobs: optional(z.int().min(1)),
  file_storage_dir: optional(z.string()),
  shared_file_storage_dir: optional(z.string()),
  enabled_user_shutdown: optional(z.boolean()),
  data_collectors: z
    .record(z.string(), z.looseObject({ active: z.boolean(), interval: z.int().min(1).max(max_interval_us) }))
    .catch({}),
  uid_pool: list(z.tuple([z.int(), z.int()])),
  hidden_os: list(z.string()),
  blacklisted_os: list(z.string()),
});

/**
 * The predicates, the action and the reason trail are validated later, when the filter is added to the
 * cluster state.
 */
const filter = z.looseObject({
  watermark: z.int(),
  priority: z.int(),
  predicates: list(z.unknown()),
  action: z.unknown(),
  reason_trail: list(z.unknown()),
});

const versions = { 2160000: '2.16', 3000000: '3.0', 3010000: '3.1' } as const;
const version = z.int().refine((given) => Object.hasOwn(versions, given), {
  message: `expected ${Object.entries(versions)
    .map(([number, release]) => `${number} (${release})`)
    .join(', ')}; upgrade older versions with Ganeti's cfgupgrade`,
});

/** A table of objects by UUID. Each key must equal the `uuid` of its object. */
function table<T extends z.ZodType<{ readonly uuid: string }>>(of: T) {
  return z.record(z.string(), of).check(({ value, issues }) => {
    for (const [key, { uuid }] of Object.entries(value)) {
      if (uuid !== key)
        issues.push({
          code: 'custom',
          path: [key, 'uuid'],
          input: uuid,
          message: `expected ${key}, its key`,
        });
    }
  });
}

const document = z
  .looseObject({
    version,
    cluster,
    nodegroups: table(group),
    nodes: table(node),
    instances: table(instance),
    disks: table(disk),
    networks: z.nullish(table(network)).transform((given) => given ?? {}),
    filters: record(filter),
  })
  .check(({ value, issues }) => {
    const known = (
      of: { readonly [uuid: string]: unknown },
      uuid: string | null | undefined,
      what: string,
      path: (string | number)[],
    ): void => {
      if (uuid == null || Object.hasOwn(of, uuid)) return;
      issues.push({ code: 'custom', path, input: uuid, message: `expected the UUID of a ${what}` });
    };
    for (const [uuid, each] of Object.entries(value.nodes))
      known(value.nodegroups, each.group, 'node group', ['nodes', uuid, 'group']);
    for (const [uuid, each] of Object.entries(value.nodegroups)) {
      for (const net of Object.keys(each.networks))
        known(value.networks, net, 'network', ['nodegroups', uuid, 'networks', net]);
    }
    const owners = new Map<string, string>();
    for (const [uuid, each] of Object.entries(value.instances)) {
      known(value.nodes, each.primary_node, 'node', ['instances', uuid, 'primary_node']);
      for (const [at, net] of each.nics.entries())
        known(value.networks, net.network, 'network', ['instances', uuid, 'nics', at, 'network']);
      for (const [at, one] of each.disks.entries()) {
        const path = ['instances', uuid, 'disks', at];
        known(value.disks, one, 'disk', path);
        const owner = owners.get(one);
        if (owner !== undefined)
          issues.push({
            code: 'custom',
            path,
            input: one,
            message: `expected a disk that is not ${owner}'s`,
          });
        owners.set(one, each.name);
      }
    }
  });

export type GanetiDocument = z.infer<typeof document>;
export type GanetiCluster = GanetiDocument['cluster'];
export type GanetiInstance = GanetiDocument['instances'][string];
export type GanetiDisk = GanetiDocument['disks'][string];
export type GanetiNetwork = GanetiDocument['networks'][string];
export type GanetiGroup = GanetiDocument['nodegroups'][string];
export type GanetiNode = GanetiDocument['nodes'][string];

export function releaseOf({ version: number }: Pick<GanetiDocument, 'version'>): string {
  return versions[number as keyof typeof versions];
}

/** @throws DocumentError if the text is not a valid document. No input causes any other error. */
export function parseDocument(text: string): GanetiDocument {
  let value: unknown;
  try {
    value = parseJson(text);
  } catch (error) {
    throw new DocumentError([
      `the file is not valid JSON: ${error instanceof Error ? error.message : String(error)}`,
    ]);
  }
  const parsed = document.safeParse(value);
  if (parsed.success) return parsed.data;
  throw new DocumentError(
    parsed.error.issues.slice(0, max_problems).map(({ path, message }) => {
      const expected = message
        .replace(/^Invalid input: /, '')
        .replace(/, received .*$/, '')
        .replace(/ record$/, ' object');
      return `${pathText(path)} ${valueText(valueAt(value, path))}: ${expected}`;
    }),
  );
}

function valueAt(value: unknown, path: readonly PropertyKey[]): unknown {
  let found = value;
  for (const part of path) {
    if (typeof found !== 'object' || found === null || !Object.hasOwn(found, part)) return undefined;
    found = (found as Record<PropertyKey, unknown>)[part];
  }
  return found;
}

function pathText(path: readonly PropertyKey[]): string {
  if (path.length === 0) return 'the document';
  return path
    .map((part, at) => (typeof part === 'number' ? `[${part}]` : `${at === 0 ? '' : '.'}${String(part)}`))
    .join('');
}

/**
 * Describes a value for an error message. The contents of lists and objects are left out, because deep
 * nesting could overflow the stack.
 */
function valueText(value: unknown): string {
  if (value === undefined) return 'is missing';
  if (Array.isArray(value)) return `is a list of ${value.length}`;
  if (typeof value === 'object' && value !== null) return 'is an object';
  const text = JSON.stringify(value) ?? String(value);
  return `is ${text.length > 80 ? `${text.slice(0, 77)}...` : text}`;
}

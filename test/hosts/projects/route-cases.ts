/**
 * Lists the expected response of each API route for the admin of a project, and builds a valid request for
 * each route about the objects of an owner.
 */
import type { Resource } from '../../../src/node/services/rapi/resource.ts';
import { type Owner, password } from './world.ts';

/** Each line has methods, and then paths. `~` stands for `/skein/v1`. */
const expectations = {
  /** These routes succeed, and reveal nothing about any object. */
  general: `
    GET / /2 /version /2/features /2/nodes /2/query/{name}/fields ~/openapi.json ~/session/realms ~/health
    GET ~/firewall/counters
    POST ~/session/totp`,
  /** These routes succeed, and show only the member's own objects. */
  list: `
    GET /2/groups /2/networks /2/instances /2/jobs
    GET,PUT /2/query/{name}
    GET ~/backup-schedules
    GET ~/metrics ~/metrics/node ~/usage ~/session ~/tokens ~/events ~/firewalls ~/uploads ~/audit ~/backups`,
  /**
   * These routes succeed for the project's own objects. Another project's object is refused exactly like a
   * missing one.
   */
  own: `
    GET /2/groups/{name} /2/groups/{name}/tags /2/networks/{name} /2/networks/{name}/tags
    POST /2/instances /2/instances-multi-alloc ~/jobs ~/dry-runs ~/firewalls ~/tokens ~/uploads
    GET,DELETE /2/instances/{name} /2/jobs/{#id} ~/tokens/{name}
    POST /2/instances/{name}/reboot /2/instances/{name}/reinstall /2/instances/{name}/disk/{#disk}/grow
    POST /2/instances/{name}/move-disks
    PUT /2/instances/{name}/startup /2/instances/{name}/shutdown /2/instances/{name}/rename /2/instances/{name}/modify
    GET,PUT,DELETE /2/instances/{name}/tags ~/firewalls/{name} ~/uploads/{id}
    POST ~/uploads/{id}/finish ~/calls/{method}
    GET ~/instances/{name}/firewall/counters ~/instances/{name}/firewall/log
    POST ~/backup-schedules ~/backup-schedules/{name}/run
    GET,PUT,DELETE ~/backup-schedules/{name}
    GET /2/instances/{name}/console ~/instances/{name}/history ~/instances/{name}/console ~/instances/{name}/why
    GET ~/instances/{name}/secure-boot
    GET /2/jobs/{#id}/wait ~/jobs/{#id}/events ~/jobs/{#id}/why ~/instance-choices ~/firewall-check`,
  /** These routes are refused for every object, with the same message. */
  refused: `
    GET /2/info /2/os ~/firewall/status ~/failovers ~/storage ~/plans/protect ~/plans/drain ~/plans/balance ~/plans/maintenance
    PUT /2/redistribute-config /2/modify
    GET,PUT,DELETE /2/tags /2/nodes/{name}/tags /2/filters/{uuid} ~/backup-targets/{name}
    POST /2/groups /2/networks
    DELETE /2/groups/{name} /2/networks/{name} ~/join-tokens/{id}
    PUT /2/groups/{name}/modify /2/groups/{name}/rename /2/groups/{name}/assign-nodes
    PUT /2/networks/{name}/connect /2/networks/{name}/disconnect /2/networks/{name}/modify /2/networks/{name}/rename
    PUT,DELETE /2/groups/{name}/tags /2/networks/{name}/tags /2/instances/{name}/export ~/jobs/{#id}/pause
    GET /2/nodes/{name} /2/nodes/{name}/role /2/nodes/{name}/storage
    GET ~/nodes/{name}/history ~/nodes/{name}/log ~/nodes/{name}/what-if
    POST /2/nodes/{name}/powercycle /2/nodes/{name}/evacuate /2/nodes/{name}/migrate /2/nodes/{name}/modify
    PUT /2/nodes/{name}/role /2/nodes/{name}/storage/modify /2/nodes/{name}/storage/repair
    GET /2/instances/{name}/info ~/instances/{name}/console.vv ~/backup-targets/{name}/check
    POST /2/instances/{name}/replace-disks /2/instances/{name}/recreate-disks
    PUT /2/instances/{name}/activate-disks /2/instances/{name}/deactivate-disks /2/instances/{name}/prepare-export
    PUT /2/instances/{name}/migrate /2/instances/{name}/failover
    GET,POST /2/filters ~/users ~/realms ~/join-tokens ~/alert-targets ~/backup-targets
    PUT,DELETE ~/users/{user} ~/realms/{name} ~/alert-targets/{name}
    POST ~/realms/{name}/grant ~/realms/{name}/revoke ~/alert-targets/{name}/test
    GET ~/backup-file
    GET ~/sites ~/sites/{name}
    POST ~/sites/{name}/rehearse ~/sites/{name}/switch ~/sites/{name}/promote ~/sites/{name}/release
    PUT,DELETE ~/storage-pools/{name}
    POST ~/backup-targets/{name}/take-over ~/storage-pools ~/storage-pools/{name}/mark
    POST ~/storage-pools/{name}/drain
    GET ~/devices
    POST ~/device-pools
    PUT,DELETE ~/device-pools/{name}`,
  /** These routes concern only the caller's login, so each is called once, in a separate session. */
  account: `
    POST,DELETE ~/session
    POST ~/session/oidc/begin ~/session/oidc/finish
    PUT ~/session/password
    PUT,DELETE ~/session/totp`,
};

export const route_cases: ReadonlyMap<string, string> = new Map(
  Object.entries(expectations).flatMap(([expected, lines]) =>
    lines
      .trim()
      .split('\n')
      .flatMap((line) => {
        const [methods = '', ...paths] = line.trim().split(' ');
        return methods
          .split(',')
          .flatMap((method) => paths.map((path) => [`${method} ${path}`, expected] as const));
      }),
  ),
);

export const keyOf = ({ method, path }: Resource): string => `${method} ${path.replace('/skein/v1', '~')}`;

function bodiesFor({ name, instance }: Owner): Readonly<Record<string, unknown>> {
  const created = {
    name: 'new',
    project: name,
    mode: 'create',
    disk_template: 'diskless',
    disks: [],
    nics: [],
  };
  return {
    'POST /2/instances': { __version__: 1, ...created },
    'POST /2/instances-multi-alloc': { instances: [created] },
    'POST /2/instances/{name}/disk/{#disk}/grow': { amount: 1 },
    'POST /2/instances/{name}/move-disks': { disks: [0], pool: 'default-shared-dir' },
    'PUT /2/instances/{name}/rename': { new_name: 'renamed' },
    'PUT /2/instances/{name}/modify': { beparams: { vcpus: 2 } },
    'PUT /2/nodes/{name}/role': 'drained',
    'PUT /2/query/{name}': { fields: ['name'] },
    'GET /2/jobs/{#id}/wait': { fields: ['ops'] },
    'POST ~/dry-runs': { ops: [{ OP_ID: 'OP_INSTANCE_STARTUP', instance_name: instance }] },
    'POST ~/jobs': { ops: [{ OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: instance }] },
    'POST ~/calls/{method}': { instance, attach: false },
    'POST ~/firewalls': { name: 'new', project: name },
    'PUT ~/firewalls/{name}': { description: 'changed' },
    'POST ~/tokens': { name: 'new', project: name, role: 'viewer' },
    'POST ~/backup-schedules': {
      name: 'new',
      project: name,
      target: 'vault',
      at: '02:30',
      all: true,
      keep_last: 1,
    },
    'PUT ~/backup-schedules/{name}': { paused: true },
    'POST ~/uploads': { name: 'new', project: name, size_bytes: 1 },
    'POST ~/users': { name: 'new', password, rights: [] },
    'PUT ~/users/{user}': { password },
    'POST ~/session': { name, password },
    'POST ~/session/oidc/begin': { realm: name },
    'POST ~/session/oidc/finish': { query: '' },
    'PUT ~/session/password': { password, new_password: password },
    'PUT ~/session/totp': { password, secret: '' },
    'DELETE ~/session/totp': { password },
  };
}

function objectFor(path: string, { name, instance, job, upload }: Owner): string {
  const by_kind: Readonly<Record<string, string>> = {
    instances: instance,
    jobs: String(job),
    uploads: upload,
    calls: 'instance.console',
    nodes: 'n1',
    query: 'instance',
  };
  return by_kind[/(\w+)\/\{/.exec(path)?.[1] ?? ''] ?? name;
}

export function requestFor(route: Resource, owner: Owner): readonly [line: string, body: unknown] {
  const { name, instance } = owner;
  const args = {
    bulk: 1,
    since: 1,
    tag: 'new',
    fields: 'name',
    offset: 4096,
    node: 'n1',
    project: name,
    instance,
    from: '192.0.2.1',
    to: instance,
    protocol: 'tcp',
    port: 22,
    name,
    storage_type: 'file',
    output_fields: 'name',
    ...(route.path.endsWith('multi-alloc') && { 'dry-run': 1 }),
  };
  const query = Object.entries(args).flatMap(([key, value]) =>
    route.query.includes(key) ? `${key}=${value}` : [],
  );
  const path = route.path.replace('{#disk}', '0').replace(/\{.+?\}/, objectFor(route.path, owner));
  return [`${route.method} ${path}?${query.join('&')}`, bodiesFor(owner)[keyOf(route)]];
}

/** The methods that the test calls over HTTPS, each with a route that reaches it. */
export const method_routes: Readonly<Record<string, string>> = {
  query: 'GET /2/info',
  query2: 'PUT /2/query/{name}',
  'query.fields': 'GET /2/query/{name}/fields',
  'audit.list': 'GET ~/audit',
  'backup.list': 'GET ~/backups',
  'upload.create': 'POST ~/uploads',
  'upload.list': 'GET ~/uploads',
  'upload.get': 'GET ~/uploads/{id}',
  'upload.append': 'PUT ~/uploads/{id}',
  'upload.remove': 'DELETE ~/uploads/{id}',
  submit: 'POST ~/jobs',
  'job.dry-run': 'POST ~/dry-runs',
  'job.cancel': 'DELETE /2/jobs/{#id}',
  'job.why': 'GET ~/jobs/{#id}/why',
  'api-token.add': 'POST ~/tokens',
  'api-token.list': 'GET ~/tokens',
  'api-token.remove': 'DELETE ~/tokens/{name}',
  'instance.consoles': 'GET ~/instances/{name}/console',
  'instance.choices': 'GET ~/instance-choices',
  'instance.secure-boot': 'GET ~/instances/{name}/secure-boot',
  'instance.why': 'GET ~/instances/{name}/why',
  'firewall.counters': 'GET ~/instances/{name}/firewall/counters',
  'firewall.log': 'GET ~/instances/{name}/firewall/log',
  'firewall.totals': 'GET ~/firewall/counters',
  'firewall.check': 'GET ~/firewall-check',
  events: 'GET ~/events',
  usage: 'GET ~/usage',
  'usage.history': 'GET ~/instances/{name}/history',
  'metrics.node': 'GET ~/metrics/node',
  health: 'GET ~/health',
};

/**
 * Methods that the access check itself must refuse to a member, like those reserved for root, regardless of
 * what their routes check first.
 */
export const refused_methods: readonly string[] = `
  backup-target.list backup-target.check maintenance.plan balance.plan evacuation.plan ha.what-if ha.history ha.protect-plan
  filter.set filter.delete job.watch job.hold token.create token.revoke token.list user.add user.set user.remove user.list
  realm.add realm.set realm.remove realm.grant realm.revoke realm.list firewall.status storage.pools node.log
  alert.target-add alert.target-set alert.target-list alert.target-remove alert.test site.list site.status
  site.compare backup.browse backup.extract instance.console instance.console-log cluster.info acme.status queue.info
  cluster.time filter.list cluster.capacity cluster.readiness
  placement.cluster ha.status raft.status status acme.enable acme.renew
  acme.disable config-backup.set config-backup.list site.remove queue.drain job.autoarchive job.priority job.archive
  user.totp-offer ha.disarm ha.lift-brake ha.arm node.vouch-look node.vouch raft.transfer site.set config.get
  node.bmc-set node.bmc-remove node.check-bridges node.report node.secure-boot
  alert.list config-backup.restore site.add site.join realm.test devices.list`
  .trim()
  .split(/\s+/);

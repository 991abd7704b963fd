/**
 * The costliest permitted requests of each route of the remote API, in the order in which they are sent. A
 * job that would stop or move a guest is a dry run, or names an instance that does not run.
 */
import { join } from 'node:path';
import { query_kinds } from '../../src/node/services/query/fields/index.ts';
import {
  instanceName,
  password,
  type RouteCase,
  running,
  stopped,
  type Traits,
  type Turn,
  times,
} from './case.ts';
import * as costly from './costly-values.ts';

type Given<T> = T | ((turn: Turn) => T);

interface Request extends Traits {
  readonly query?: Given<string>;
  readonly body?: Given<object | string>;
}

const resolve = <T>(given: Given<T>, turn: Turn): T =>
  typeof given === 'function' ? (given as (turn: Turn) => T)(turn) : given;

/** Returns a builder of cases for routes whose path placeholders get these values. */
const about =
  (...path: readonly Given<string | number>[]) =>
  ({ query = '', body, ...traits }: Request = {}): readonly RouteCase[] => [
    {
      ...traits,
      path: (turn) => path.map((each) => resolve(each, turn)),
      query: (turn) => resolve(query, turn),
      body: (turn) => resolve(body, turn),
    },
  ];

const plain = about();
const own = about((turn) => turn.own);
const group = about('default');
const network = about('lan');
const node = about(({ leader }) => leader);
const absent = about('absent');
const instance = about(stopped);
const guest = about(running);
const job = about((turn) => turn.job);
const vault = about('vault');
const upload = about(({ earlier }) => earlier('POST /skein/v1/uploads', 'id'));

const mixed = { mixed: true } as const;
const bulk = { query: 'bulk=1', mixed: true } as const;
const two_callers = { callers: ['admin', 'viewer'] };
const dry = { query: 'dry-run=1' };
const dry_body = { body: { dry_run: true } };
/** As many tags as fit into the header section of a request. */
const tagging = { query: `dry-run=1&${times(1_500, (at) => `tag=t${at}`).join('&')}` };
const may_be_refused = { expect: ['ok', '400', '413', '429', '503'], mixed: true } as const;
const endless = { endless: true, copies: 8, expect: ['abandoned'], mixed: true } as const;
const many_instances = { body: { dry_run: true, instances: costly.all_instances.slice(0, 1_000) } };

export const route_cases: Readonly<Record<string, readonly RouteCase[]>> = {
  'GET /': plain(),
  'GET /2': plain(),
  'GET /version': plain(),
  'GET /2/features': plain(),
  'GET /2/info': plain(),
  'GET /2/os': plain(bulk),
  'GET /skein/v1/openapi.json': plain({ copies: 4, mixed: true }),
  'PUT /2/redistribute-config': plain(),
  'PUT /2/modify': plain({ body: { dry_run: true, beparams: { vcpus: 2 } } }),
  'GET /2/tags': plain(),
  'PUT /2/tags': plain(tagging),
  'DELETE /2/tags': plain(tagging),

  'GET /2/groups': plain(bulk),
  'GET /2/groups/{name}': group(),
  'POST /2/groups': plain({ ...dry, body: ({ own }) => ({ name: own }) }),
  'DELETE /2/groups/{name}': group(dry),
  'PUT /2/groups/{name}/modify': group({ body: { dry_run: true, ipolicy: { 'vcpu-ratio': 2 } } }),
  'PUT /2/groups/{name}/rename': group({ ...dry, body: { new_name: 'other' } }),
  'PUT /2/groups/{name}/assign-nodes': group({ ...dry, body: ({ leader }) => ({ nodes: [leader] }) }),
  'GET /2/groups/{name}/tags': group(),
  'PUT /2/groups/{name}/tags': group(tagging),
  'DELETE /2/groups/{name}/tags': group(tagging),

  'POST /2/networks': plain({ ...dry, body: { name: 'other', network: '10.21.0.0/16' } }),
  'GET /2/networks': plain(bulk),
  'GET /2/networks/{name}': network(),
  'PUT /2/networks/{name}/connect': network({
    ...dry,
    body: { group_name: 'default', network_mode: 'bridged', network_link: 'br0' },
  }),
  'PUT /2/networks/{name}/disconnect': network({ ...dry, body: { group_name: 'default' } }),
  'PUT /2/networks/{name}/modify': network({
    body: {
      dry_run: true,
      add_reserved_ips: times(9_990, (at) => `10.20.${100 + (at >> 7)}.${(2 * at) & 255}`),
    },
  }),
  'PUT /2/networks/{name}/rename': network({ ...dry, body: { new_name: 'other' } }),
  'GET /2/networks/{name}/tags': network(),
  'PUT /2/networks/{name}/tags': network(tagging),
  'DELETE /2/networks/{name}/tags': network(tagging),
  'DELETE /2/networks/{name}': network(dry),

  'GET /2/nodes': plain(bulk),
  'GET /2/nodes/{name}': node(),
  'POST /2/nodes/{name}/powercycle': absent(),
  'GET /2/nodes/{name}/role': node(),
  'PUT /2/nodes/{name}/role': absent({ body: 'drained' }),
  'POST /2/nodes/{name}/evacuate': node({ ...dry, ...two_callers, body: { mode: 'all' } }),
  'POST /2/nodes/{name}/migrate': node(dry_body),
  'POST /2/nodes/{name}/modify': node({ body: { dry_run: true, drained: true } }),
  'GET /2/nodes/{name}/storage': node({ query: 'storage_type=file&output_fields=name,size' }),
  'PUT /2/nodes/{name}/storage/modify': absent({ query: 'storage_type=lvm-pv&name=absent&allocatable=1' }),
  'PUT /2/nodes/{name}/storage/repair': absent({ query: 'storage_type=lvm-vg&name=absent' }),
  'GET /2/nodes/{name}/tags': node(),
  'PUT /2/nodes/{name}/tags': node(tagging),
  'DELETE /2/nodes/{name}/tags': node(tagging),

  'GET /2/instances': plain({ ...bulk, ...two_callers }),
  'GET /2/instances/{name}': instance(),
  'POST /2/instances': plain({ ...dry, body: ({ own }) => ({ __version__: 1, ...costly.newInstance(own) }) }),
  'POST /2/instances-multi-alloc': plain({
    ...dry,
    body: ({ own }) => ({ instances: times(200, (at) => costly.newInstance(`${own}-${at}`)) }),
  }),
  'DELETE /2/instances/{name}': instance(dry),
  'GET /2/instances/{name}/info': guest(),
  'POST /2/instances/{name}/reboot': guest(dry),
  'PUT /2/instances/{name}/startup': instance(dry),
  'PUT /2/instances/{name}/shutdown': guest(dry),
  'POST /2/instances/{name}/reinstall': absent({ body: { os: 'noop', start: false } }),
  'POST /2/instances/{name}/replace-disks': instance({ body: { dry_run: true, mode: 'replace_auto' } }),
  'PUT /2/instances/{name}/activate-disks': instance(),
  'PUT /2/instances/{name}/deactivate-disks': instance(),
  'POST /2/instances/{name}/recreate-disks': instance(dry_body),
  'POST /2/instances/{name}/move-disks': instance({
    body: { dry_run: true, disks: [0], pool: 'default-dir' },
  }),
  'POST /2/instances/{name}/disk/{#disk}/grow': about(stopped, 0)({ body: { dry_run: true, amount: 1 } }),
  'PUT /2/instances/{name}/prepare-export': instance({ query: 'mode=local' }),
  'PUT /2/instances/{name}/export': instance({
    body: ({ leader }) => ({ dry_run: true, target_node: leader }),
  }),
  'DELETE /2/instances/{name}/export': instance(),
  'PUT /2/instances/{name}/migrate': guest(dry_body),
  'PUT /2/instances/{name}/failover': guest(dry_body),
  'PUT /2/instances/{name}/rename': instance({
    body: { dry_run: true, new_name: 'other', name_check: false, ip_check: false },
  }),
  'PUT /2/instances/{name}/modify': instance({ body: { dry_run: true, beparams: { vcpus: 2 } } }),
  'GET /2/instances/{name}/console': guest(),
  'GET /2/instances/{name}/tags': instance(),
  'PUT /2/instances/{name}/tags': instance(tagging),
  'DELETE /2/instances/{name}/tags': instance(tagging),

  'GET /2/jobs': plain({ ...bulk, ...two_callers }),
  'GET /2/jobs/{#id}': job(),
  'DELETE /2/jobs/{#id}': job(),
  'GET /2/jobs/{#id}/wait': job({ ...may_be_refused, body: { fields: times(999, () => 'ops') } }),
  'POST /skein/v1/dry-runs': plain({
    body: { ops: times(50, () => ({ OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: running })) },
  }),
  'GET /skein/v1/jobs/{#id}/events': job(),
  'GET /skein/v1/jobs/{#id}/why': job(),
  'PUT /skein/v1/jobs/{#id}/pause': job({ expect: ['400'] }),
  'DELETE /skein/v1/jobs/{#id}/pause': job({ expect: ['400'] }),
  'POST /skein/v1/jobs': plain({ body: { ops: times(100, () => costly.untag(75)) } }),
  // The cases of the methods use this route too.
  'POST /skein/v1/calls/{method}': about('status')({
    body: { unknown: times(49_990, (at) => ({ [`k${at}`]: 0 })) },
  }),

  'GET /2/query/{name}': about('job')({
    ...two_callers,
    query: (turn) => `fields=${costly.allFields(turn, 'job')}`,
    ...mixed,
  }),
  'PUT /2/query/{name}': about('instance')({
    ...two_callers,
    ...may_be_refused,
    body: (turn) => ({
      fields: costly.allFields(turn, 'instance').filter((name) => !/\/\d+$/.test(name)),
      qfilter: ['!', costly.patternFilter('name', 20)],
    }),
  }),
  'GET /2/query/{name}/fields': query_kinds.flatMap((kind) => about(kind)({ label: kind })),
  'POST /2/filters': plain({ body: { action: 'CONTINUE', predicates: [['jobid', ['<', 'id', 0]]] } }),
  'PUT /2/filters/{uuid}': own({ body: costly.jobRule(100, 6) }),
  'GET /2/filters': plain(bulk),
  'GET /2/filters/{uuid}': own({ expect: ['ok', '404'] }),
  'DELETE /2/filters/{uuid}': own(),

  'GET /skein/v1/metrics': plain({ copies: 2, mixed: true }),
  'GET /skein/v1/metrics/node': plain(mixed),
  'GET /skein/v1/usage': plain(),
  'GET /skein/v1/nodes/{name}/history': node({ query: 'seconds=86400' }),
  'GET /skein/v1/instances/{name}/history': guest({ query: 'seconds=86400' }),
  'GET /skein/v1/health': plain(),
  'GET /skein/v1/events': plain({ ...endless, query: 'since=1' }),
  'GET /skein/v1/audit': plain({ query: 'limit=1000&object=absent', mixed: true }),
  'GET /skein/v1/nodes/{name}/log': node({ query: 'lines=10000' }),
  'GET /skein/v1/storage': plain(),
  'GET /skein/v1/failovers': plain(),
  'GET /skein/v1/instance-choices': plain({ query: 'os=1' }),
  'GET /skein/v1/instances/{name}/secure-boot': guest(),
  'GET /skein/v1/instances/{name}/why': guest(),
  'GET /skein/v1/instances/{name}/console': guest(),
  'GET /skein/v1/instances/{name}/console.vv': guest({ expect: ['400'] }),
  'GET /skein/v1/nodes/{name}/what-if': node(),
  'GET /skein/v1/plans/drain': plain({ query: ({ leader }) => `node=${leader}&allow_restart=1` }),
  'GET /skein/v1/plans/balance': plain({ query: 'max_moves=999&allow_restart=1' }),
  'GET /skein/v1/plans/protect': plain({ query: 'all=1' }),
  'GET /skein/v1/plans/maintenance': plain({ query: 'offline=1' }),

  'POST /skein/v1/tokens': plain({ body: ({ own }) => ({ name: own, rights: costly.rights }) }),
  'GET /skein/v1/tokens': plain(),
  'GET /skein/v1/tokens/{name}': own(),
  'DELETE /skein/v1/tokens/{name}': own(),
  'POST /skein/v1/users': plain({ body: costly.newUser }),
  'GET /skein/v1/users': plain(),
  'PUT /skein/v1/users/{user}': own({ body: { password } }),
  'DELETE /skein/v1/users/{user}': own(),
  'POST /skein/v1/realms': plain({ body: costly.newRealm }),
  'GET /skein/v1/realms': plain(),
  'PUT /skein/v1/realms/{name}': own({ body: { valid_s: 600 } }),
  'POST /skein/v1/realms/{name}/grant': own({ body: { group: costly.ldap_group, rights: costly.rights } }),
  'POST /skein/v1/realms/{name}/revoke': own({ body: { group: costly.ldap_group } }),
  'DELETE /skein/v1/realms/{name}': own(),
  'POST /skein/v1/join-tokens': plain({ body: { expires_s: 60 } }),
  'GET /skein/v1/join-tokens': plain(),
  'DELETE /skein/v1/join-tokens/{id}': about(({ earlier }) => earlier('POST /skein/v1/join-tokens', 'id'))(),
  'POST /skein/v1/alert-targets': plain({ body: costly.newAlertTarget }),
  'GET /skein/v1/alert-targets': plain(),
  'PUT /skein/v1/alert-targets/{name}': own({ body: { min_severity: 'warning' } }),
  'POST /skein/v1/alert-targets/{name}/test': own(),
  'DELETE /skein/v1/alert-targets/{name}': own(),

  'POST /skein/v1/firewalls': plain({ body: ({ own }) => ({ name: own, allow: costly.firewall_rules }) }),
  'GET /skein/v1/firewalls': plain(mixed),
  'GET /skein/v1/firewalls/{name}': own(),
  'PUT /skein/v1/firewalls/{name}': own({ ...dry, body: { allow: [], drop: costly.firewall_rules } }),
  'DELETE /skein/v1/firewalls/{name}': own(dry),
  'GET /skein/v1/firewall/counters': plain(),
  'GET /skein/v1/firewall/status': plain(),
  'GET /skein/v1/firewall-check': plain({
    query: `from=${instanceName(100)}&to=${stopped}&protocol=tcp&port=443`,
  }),
  'GET /skein/v1/instances/{name}/firewall/counters': guest(),
  'GET /skein/v1/instances/{name}/firewall/log': guest(),

  'GET /skein/v1/backups': plain(),
  'GET /skein/v1/backup-file': plain({
    query: `instance=${stopped}&target=vault&id=20300101T000000Z&path=/`,
    expect: ['409'],
  }),
  'POST /skein/v1/backup-targets': plain({
    body: ({ own, dir }) => ({ dry_run: true, name: own, kind: 'shared', location: join(dir, own) }),
  }),
  'GET /skein/v1/backup-targets': plain(),
  'GET /skein/v1/backup-targets/{name}': vault(),
  'PUT /skein/v1/backup-targets/{name}': vault({ body: { dry_run: true, timeout: 60 } }),
  'GET /skein/v1/backup-targets/{name}/check': vault(),
  'POST /skein/v1/backup-targets/{name}/take-over': vault(),
  'DELETE /skein/v1/backup-targets/{name}': absent(),
  'POST /skein/v1/storage-pools': plain({
    body: { dry_run: true, name: 'fast', kind: 'dir', location: '/srv/fast' },
  }),
  'PUT /skein/v1/storage-pools/{name}': absent({ body: { nodes: null } }),
  'POST /skein/v1/storage-pools/{name}/mark': absent({ body: { node: 'n1' } }),
  'POST /skein/v1/storage-pools/{name}/drain': absent(),
  'DELETE /skein/v1/storage-pools/{name}': absent(),
  'GET /skein/v1/devices': plain(),
  'POST /skein/v1/device-pools': plain({ body: { dry_run: true, name: 'l4', devices: ['n1:0000:41:00.0'] } }),
  'PUT /skein/v1/device-pools/{name}': absent({ body: { add_devices: ['n1:0000:41:00.0'] } }),
  'DELETE /skein/v1/device-pools/{name}': absent(),
  'POST /skein/v1/backup-schedules': plain({
    body: ({ own }) => ({ name: own, target: 'vault', at: '02:30', all: true }),
  }),
  'GET /skein/v1/backup-schedules': plain(),
  'GET /skein/v1/backup-schedules/{name}': own(),
  'PUT /skein/v1/backup-schedules/{name}': own({ body: { all: false, tags: ['absent'] } }),
  'POST /skein/v1/backup-schedules/{name}/run': own(),
  'DELETE /skein/v1/backup-schedules/{name}': own(),

  'GET /skein/v1/sites': plain(),
  'GET /skein/v1/sites/{name}': absent({ expect: ['404'] }),
  'POST /skein/v1/sites/{name}/rehearse': absent(many_instances),
  'POST /skein/v1/sites/{name}/switch': absent(many_instances),
  'POST /skein/v1/sites/{name}/promote': absent(many_instances),
  'POST /skein/v1/sites/{name}/release': absent(many_instances),

  'POST /skein/v1/uploads': plain({ body: ({ own }) => ({ name: own, size_bytes: 32 << 20 }) }),
  'GET /skein/v1/uploads': plain(),
  'PUT /skein/v1/uploads/{id}': upload({ query: 'offset=0', body: () => Buffer.alloc(32 << 20, 1) }),
  'GET /skein/v1/uploads/{id}': upload(),
  'POST /skein/v1/uploads/{id}/finish': upload(dry_body),
  'DELETE /skein/v1/uploads/{id}': upload(),

  'GET /skein/v1/session': plain(),
  'GET /skein/v1/session/realms': plain(),
  'POST /skein/v1/session/oidc/begin': plain({ body: { realm: 'absent' }, expect: ['404'] }),
  'POST /skein/v1/session/oidc/finish': plain({ body: { query: 'code=absent' }, expect: ['401'] }),
  'POST /skein/v1/session/totp': plain(),
  'PUT /skein/v1/session/totp': plain({
    body: { password, secret: 'A'.repeat(32), code: '0' },
    expect: ['400'],
  }),
  'DELETE /skein/v1/session/totp': plain({ body: { password } }),
  // The password is wrong on purpose, because a successful change would end the session.
  'PUT /skein/v1/session/password': plain({
    body: { password: 'wrong', new_password: password },
    expect: ['403'],
  }),
  'POST /skein/v1/session': plain({
    body: ({ unique }) => ({ name: unique, password: 'p'.repeat(1_024) }),
    copies: 8,
    expect: ['401', '429'],
    mixed: true,
  }),
  'DELETE /skein/v1/session': plain(),
};

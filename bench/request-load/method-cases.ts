/**
 * The costliest permitted requests of each API method. They are sent in this order, so a case can use what an
 * earlier one has created. A method that would stop an agent or change the leader gets a request that it
 * refuses.
 */
import { join } from 'node:path';
import type { ApiMethods } from '../../src/node/services/api/api-types.ts';
import { query_kinds } from '../../src/node/services/query/fields/index.ts';
import {
  instanceName,
  type MethodCase,
  password,
  running,
  stopped,
  type Traits,
  type Turn,
  times,
} from './case.ts';
import * as costly from './costly-values.ts';

type Params = object | ((turn: Turn) => object);

const send = (params: Params = {}, traits: Traits = {}): readonly MethodCase[] => [
  { ...traits, params: (turn) => (typeof params === 'function' ? params(turn) : params) },
];
const read = (params: Params = {}, traits: Traits = {}) => send(params, { mixed: true, ...traits });
const refused = (code: string, params: Params = {}) => send(params, { expect: [code] });
/** A request that may be refused for exceeding the limits of queries. */
const excessive = (label: string, params: Params) =>
  read(params, { label, expect: ['ok', 'invalid', 'refused'] });
const rootOnly = (params: Params = {}) => send(params, { remote_only: true, expect: ['403'] });

const two_callers = { callers: ['root', 'viewer'] };
const named = ({ own }: Turn) => ({ name: own });
const recentJob = ({ job }: Turn) => ({ job });
const backup_file = { instance: stopped, target: 'vault', id: '20300101T000000Z', path: '/' };
const upload = ({ earlier }: Turn) => ({ id: earlier('upload.create', 'id') });

const submission = (label: string, jobs: (turn: Turn) => readonly object[], traits: Traits = {}) =>
  send((turn) => ({ request_id: turn.unique, jobs: jobs(turn) }), { label, ...traits });

export const method_cases: Readonly<Record<keyof ApiMethods, readonly MethodCase[]>> = {
  query: read({ resource: 'instance' }, two_callers),
  query2: [
    ...query_kinds.flatMap((what) =>
      send((turn) => ({ what, fields: costly.allFields(turn, what) }), {
        label: what,
        ...((what === 'instance' || what === 'job') && { ...two_callers, mixed: true }),
      }),
    ),
    ...read({ what: 'instance', fields: ['name'], names: costly.all_instances }, { label: 'all names' }),
    ...excessive('one field many times', { what: 'job', fields: times(1_000, () => 'ops') }),
    ...excessive('patterns', {
      what: 'instance',
      fields: ['name'],
      filter: costly.patternFilter('name', 999),
    }),
    ...read({ what: 'job', fields: ['id', 'ops'], archived: true }, { label: 'archive', ...two_callers }),
  ],
  'query.fields': send({ what: 'instance' }),
  'cluster.info': send(),
  'config.get': read(),
  'audit.list': read({ limit: 1_000 }),
  events: read({ since: 1 }, { endless: true, copies: 8, expect: ['abandoned'] }),
  status: send(),
  health: read({}, { copies: 4 }),
  usage: read(),
  'usage.history': read({ kind: 'instance', name: running, seconds: 86_400 }),
  'metrics.node': read(),
  'node.log': read({ lines: 100_000 }),
  'node.check-bridges': read(({ leader }) => ({ node: leader, nic: {} })),
  'node.report': read(({ leader }) => ({ node: leader, part: 'verify' })),
  'node.command': send(({ leader }) => ({ node: leader, command: 'seq 5000000', timeout_s: 60 })),
  'node.copy-file': send(({ leader, dir }) => ({ node: leader, path: join(dir, 'large-file') })),
  'host.check': send({ qemu: false }),
  'host.survey': send({}),
  'storage.pools': read(),
  'devices.list': read(),
  'raft.status': send(),
  'raft.transfer': send(({ leader }) => ({ to: leader })),

  'cluster.readiness': read({}, { callers: ['admin', 'viewer'] }),
  'cluster.capacity': read({}, { callers: ['admin', 'viewer'] }),
  'placement.cluster': read(),
  'maintenance.plan': read({ nodes: [], offline: true }),
  'balance.plan': read({ max_moves: 1_000, min_gain: 0, gain_per_gib: 0, gain_per_down_s: 0 }),
  'evacuation.plan': read(({ leader }) => ({ node: leader, mode: 'all', allow_restart: true }), two_callers),
  'ha.what-if': read(({ leader }) => ({ node: leader })),
  'ha.protect-plan': read({ all: true }),
  'ha.status': read(),
  'ha.history': send(),
  'ha.disarm': send({ for_s: 60 }),
  'ha.arm': send(),
  'ha.lift-brake': send({}, { expect: ['ok', 'refused'] }),
  'cluster.time': send(),
  'node.bmc-set': refused('not-found', {
    node: 'absent',
    protocol: 'ipmi',
    host: '127.0.0.1',
    user: 'a',
    password: 'b',
  }),
  'node.bmc-remove': refused('not-found', ({ leader }) => ({ node: leader })),
  'node.vouch-look': send(({ leader }) => ({ node: leader })),
  'node.vouch': refused('refused', ({ leader }) => ({ node: leader, by: 'load', text: '' })),

  'instance.choices': read({ os: true }),
  'instance.why': read({ instance: stopped }),
  'instance.dry-start': send({ instance: running }),
  'instance.console': send({ instance: running, attach: false }),
  'instance.secure-boot': send({ instance: running }),
  'node.secure-boot': read(({ leader }) => ({ node: leader, hypervisor: 'kvm' })),
  'instance.consoles': send({ instance: running }),
  'instance.console-log': refused('unavailable', { instance: running }),
  'firewall.status': read(),
  'firewall.totals': read({ groups: times(1_000, (at) => `group${at}`) }),
  'firewall.counters': send({ instance: running }),
  'firewall.log': send({ instance: running }),
  'firewall.check': read({ from: instanceName(100), to: stopped, protocol: 'tcp', port: 443 }),

  'job.watch': send(recentJob, { copies: 8 }),
  'job.why': send(recentJob),
  'job.dry-run': send(
    { jobs: times(50, () => ({ ops: [{ OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: running }] })) },
    { expect: ['ok', '403'] },
  ),
  'job.cancel': send(recentJob),
  'job.priority': refused('refused', ({ job }) => ({ job, priority: 1 })),
  'job.hold': refused('invalid', ({ job }) => ({ job, why: 'load' })),
  'job.archive': send(({ job }) => ({ jobs: times(7_000, (at) => job - 1_000 - (at % 500)) })),
  'queue.info': send(),
  'queue.drain': send({ drained: false }),
  'filter.set': [
    ...send(({ own }) => ({ uuid: own, ...costly.jobRule(999, 130) }), {
      label: 'too complex',
      expect: ['refused'],
    }),
    // These rules stay in force for the submissions that follow.
    ...send(({ own }) => ({ uuid: own, ...costly.jobRule(100, 6) })),
  ],
  'filter.list': send(),
  submit: [
    // This case comes first, because the later submissions push the jobs that it depends on out of the
    // history.
    ...submission('dependencies', ({ job }) =>
      times(24, () => ({
        ops: [costly.untag(1)],
        depends: times(1_000, (at) => ({ job: job - at, states: [] })),
      })),
    ),
    ...submission('small jobs', () => times(1_000, (at) => ({ ops: [costly.untag(1, instanceName(at))] }))),
    ...submission('long jobs', () => times(100, () => ({ ops: times(100, () => costly.untag(0)) }))),
    ...submission('large jobs', () => [{ ops: times(100, () => costly.untag(75)) }], { copies: 8 }),
    ...submission('mistakes', () => times(480, () => ({ ops: times(100, () => ({ OP_ID: '' })) })), {
      expect: ['invalid'],
      mixed: true,
    }),
    ...submission('reports', () =>
      ['OP_CLUSTER_VERIFY', 'OP_CLUSTER_VERIFY_DISKS', 'OP_INSTANCE_QUERY_DATA'].map((OP_ID) => ({
        ops: [{ OP_ID }],
      })),
    ),
  ],
  'filter.delete': send(({ own }) => ({ uuid: own })),

  'api-token.add': [
    ...send({ name: 'wrong', rights: times(500_000, () => 0) }, { label: 'mistakes', expect: ['invalid'] }),
    ...send(({ own }) => ({ name: own, rights: costly.rights })),
  ],
  'api-token.list': send(),
  'api-token.remove': send(named),
  'token.create': send({ expires_s: 60, master_capable: false, vm_capable: true }),
  'token.list': send(),
  'token.revoke': send(({ earlier }) => ({ id: earlier('token.create', 'id') })),
  'user.add': send(costly.newUser),
  'user.set': send(({ own }) => ({ name: own, password }), { copies: 8 }),
  'user.totp-offer': send(named),
  'user.list': send(),
  'user.remove': send(named),
  'realm.add': send(costly.newRealm),
  'realm.set': send(({ own }) => ({ name: own, settings: {}, valid_s: 600 })),
  'realm.grant': send(({ own }) => ({ name: own, group: costly.ldap_group, rights: costly.rights })),
  'realm.revoke': send(({ own }) => ({ name: own, group: costly.ldap_group, rights: costly.rights })),
  'realm.test': send(({ own }) => ({ name: own, user: 'someone', password })),
  'realm.list': send(),
  'realm.remove': send(named),
  'alert.target-add': send(costly.newAlertTarget),
  'alert.target-set': send(({ own }) => ({ name: own, changes: { min_severity: 'warning' } })),
  'alert.test': send(({ own }) => ({ names: times(100, () => own) })),
  'alert.target-list': send(),
  'alert.list': read(),
  'alert.target-remove': send(named),
  'acme.enable': send(({ port }) => ({
    settings: {
      directory: `https://127.0.0.1:${port}/`,
      domains: times(20, instanceName),
      email: null,
      ca: null,
      challenge: { type: 'dns-01', script: '/bin/false' },
    },
    binding: null,
    agree_tos: true,
  })),
  'acme.status': send(),
  'acme.renew': send(),
  'acme.disable': send(),

  'backup-target.list': send(),
  'backup-target.check': send({ target: 'vault' }),
  'backup.list': read(),
  'backup.browse': refused('unavailable', backup_file),
  'backup.extract': refused('unavailable', backup_file),
  'config-backup.set': send({ target: 'vault', enabled: false }),
  'config-backup.list': refused('invalid', { target: 'vault' }),
  'config-backup.restore': refused('invalid', { target: 'vault', dry_run: true }),
  'upload.create': send(({ own }) => ({ name: own, size_bytes: 1 })),
  'upload.list': send(),
  'upload.get': send(upload),
  // This method reads a stream, which JSON cannot carry. The case for its HTTP route sends real data.
  'upload.append': refused('403', (turn) => ({ ...upload(turn), offset: 0 })),
  'upload.remove': send(upload),
  'site.add': send(({ own, port }) => ({ name: own, advertise: [`127.0.0.1:${port}`] })),
  'site.join': refused('invalid', ({ own, earlier }) => ({
    name: `${own}-2`,
    token: earlier('site.add', 'token'),
  })),
  'site.set': send(({ own }) => ({ name: own, paused: true })),
  'site.list': send(),
  'site.status': read(),
  'site.compare': send(),
  'site.remove': send(named),

  'cluster.init': refused('exists'),
  'cluster.join': refused('exists'),
  'cluster.leave': refused('refused'),
  'cluster.renumber': refused('not-found', {
    nodes: times(2_000, (at) => ({ node: `absent${at}`, primary_ip: '127.0.0.1' })),
  }),
  'recover.look': send(),
  'recover.word': refused('invalid', ({ leader }) => ({ node: leader })),
  'cluster.recover': refused('invalid', { cluster_name: 'another' }),
  'cluster.follow': refused('refused', { cluster_name: 'another' }),
  'agent.stop': rootOnly(),
  'host.prepare-shutdown': rootOnly(),
  'cluster.shutdown': rootOnly({ timeout_s: 0 }),
  'test.crash': rootOnly(),
  'test.propose': rootOnly(),
  'test.flush': send(),

  // This comes last, because it empties the history.
  'job.autoarchive': send({ age_s: 0 }),
};

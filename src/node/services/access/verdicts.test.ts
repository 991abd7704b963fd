/** Records which tokens may call each method, read each query resource and submit each opcode. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { init, instanceAdd, stateWith, submit } from '../../../config/testing/fixtures.ts';
import type { ApiMethods } from '../api/api-types.ts';
import { public_opcodes } from '../rapi/public-opcodes.ts';
import { tokenGuard } from './token-guard.ts';
import { permitOp } from './token-ops.ts';

const reader = { name: 'ann', uuid: 'ann', rights: ['*:read'] };
const state = stateWith(
  init,
  instanceAdd('web.shop'),
  instanceAdd('tagged.shop', 'diskless', { tags: ['a'] }),
  submit('request-1'),
  { type: 'cluster-set', time: 1, changes: { feature_level: 4 } },
  instanceAdd('checked.shop', 'diskless', {
    nics: [
      {
        uuid: 'nic',
        name: null,
        mac: 'aa:00:00:12:34:56',
        ip: null,
        network: null,
        nicparams: { source_check: true },
      },
    ],
  }),
  { type: 'user-add', time: 1, user: { ...reader, password_hash: 'hash', totp: null } },
  { type: 'api-token-add', time: 1, token: { ...reader, secret_hash: '0'.repeat(64), expires: null } },
);
const tokens = {
  admin: ['*:*'],
  reader: ['*:read'],
  cluster: ['cluster:modify'],
  info: ['cluster:read'],
  planner: ['node:read', 'instance:read'],
  nodes: ['node:*'],
  groups: ['group:*'],
  networks: ['network:*'],
  jobs: ['job:*'],
  shop: ['instance:*:*.shop'],
  bank: ['instance:*:*.bank'],
  editor: ['instance:modify'],
  power: ['instance:power'],
  cloner: ['instance:modify,create,export'],
  renamer: ['instance:modify,create,remove'],
};

/**
 * A key names the tokens that are allowed, with `*` if the request is rewritten for them. Its value lists the
 * cases. A case such as `submit+urgent` adds parameters from `variants`.
 */
type Verdicts = Readonly<Record<string, string>>;

const variants: Readonly<Record<string, object>> = {
  reader,
  script: { settings: { challenge: { type: 'dns-01' } } },
  http: { settings: { challenge: { type: 'http-01' } } },
  urgent: { jobs: [{ ops: [], priority: -1 }] },
  dependent: { jobs: [{ ops: [], depends: [{ job: 1, states: [] }] }] },
  all: { instance: undefined },
  cluster: { resource: 'cluster', kind: 'cluster' },
  instance: { kind: 'instance', name: 'web.shop' },
  group: { kind: 'nodegroup', name: 'default' },
  named: { new_name: 'new.shop' },
  tagged: { new_name: 'new.shop', instance_name: 'tagged.shop' },
  tags: { tags: ['a'] },
  unlisted: { nodes: [], instances: [] },
  malformed: { instances: [null] },
  import: { mode: 'import' },
  hvparams: { hvparams: { kernel_path: '/boot/a' } },
  bridge: { nics: [{ link: 'br0' }] },
  join: { nics: [['modify', 0, { firewall: 'admin' }]] },
  uncheck: { nics: [['modify', 0, { source_check: null }]] },
  readdress: { instance_name: 'checked.shop', nics: [['modify', 0, { ip: '192.0.2.9' }]] },
  evade: { instance_name: 'checked.shop', nics: [['add', {}]] },
  relabel: { instance_name: 'checked.shop', nics: [['modify', 0, { name: 'front' }]] },
  overlay: { skein_overlay: true },
  ungroup: { skein_firewall: [] },
  unforward: { skein_forwards: [] },
  trust: { skein_source_check: false },
  attach: { disks: [['attach', { name: 'data' }]] },
  none: { instances: [] },
  one: { instances: [{ OP_ID: 'OP_INSTANCE_CREATE', instance_name: 'new.shop' }] },
  listed: { instances: ['web.shop'], nodes: ['node1'] },
};

const methods: Verdicts = {
  nobody: `acme.enable+script agent.stop cluster.follow cluster.init cluster.join site.add site.join
    cluster.leave cluster.recover host.check host.survey instance.console instance.console-log instance.dry-start
    node.command node.copy-file recover.look recover.word test.crash test.flush test.propose
    realm.add realm.grant realm.list realm.remove realm.revoke realm.set realm.test
    config-backup.restore token.create unknown constructor`,
  'admin*': 'api-token.add+reader',
  admin: `api-token.remove+reader user.add+reader user.remove+reader user.set+reader user.totp-offer+reader
    backup.browse backup.extract config.get node.check-bridges node.report node.secure-boot`,
  'admin* reader* planner* shop*': 'backup.list instance.consoles instance.secure-boot instance.why',
  'admin reader planner': 'balance.plan evacuation.plan ha.history ha.what-if maintenance.plan',
  'admin reader* planner*': 'ha.protect-plan',
  'admin reader planner* nodes* jobs* shop* bank*': 'events',
  'admin reader': `alert.list firewall.check firewall.status query site.status storage.pools
    cluster.capacity cluster.readiness ha.status placement.cluster raft.status status`,
  'admin cluster': `filter.delete filter.set job.hold upload.append upload.create upload.get upload.list upload.remove
    alert.target-add alert.target-list alert.target-remove alert.target-set alert.test api-token.list node.log
    token.list token.revoke user.list audit.list acme.disable acme.enable+http acme.renew site.remove site.set
    ha.arm ha.disarm ha.lift-brake job.archive job.autoarchive job.priority node.vouch node.vouch-look queue.drain
    node.bmc-remove node.bmc-set raft.transfer config-backup.set`,
  'admin reader cluster info': 'config-backup.list',
  'admin* reader* info*': 'health',
  'admin* shop* bank* editor* cloner* renamer*': 'instance.choices',
  'admin jobs': 'job.cancel',
  'admin reader jobs': 'job.watch job.why',
  'admin reader planner nodes shop bank': 'metrics.node usage',
  'admin reader cluster info planner nodes groups networks jobs shop bank editor power cloner renamer':
    'query.fields',
  'admin* reader* cluster* info* planner* nodes* groups* networks* jobs* shop* bank* editor* power* cloner* renamer*':
    'submit job.dry-run',
  'admin reader planner shop*': 'usage.history+instance',
  'admin* cluster*': 'submit+urgent',
  'admin* reader* jobs*': 'submit+dependent',
  'admin* reader* planner*': 'backup.list+all',
  'admin reader info': `backup-target.check backup-target.list query+cluster site.list
    acme.status cluster.info filter.list queue.info`,
};

const resources: Verdicts = {
  'admin reader info': 'cluster filter os image',
  'admin reader': 'firewall export extstorage lock disk schedule replication tag unknown constructor',
  'admin* reader* groups*': 'group',
  'admin* reader* planner* shop* bank*': 'instance snapshot',
  'admin reader cluster* info* planner* nodes* groups* networks* jobs shop* bank* editor* power* cloner* renamer*':
    'job',
  'admin* reader* networks*': 'network',
  'admin* reader* planner* nodes*': 'node',
};

const public_ops: Verdicts = {
  'admin shop* cloner':
    'BACKUP_CREATE BACKUP_EXPORT BACKUP_PREPARE BACKUP_REMOVE BACKUP_VERIFY INSTANCE_CLONE+named',
  'admin shop* renamer': 'BACKUP_DELETE BACKUP_PRUNE INSTANCE_REMOVE INSTANCE_RENAME+named',
  'admin shop* editor cloner renamer': `BACKUP_RESTORE INSTANCE_ACTIVATE_DISKS INSTANCE_DEACTIVATE_DISKS
    INSTANCE_EJECT INSTANCE_GROW_DISK INSTANCE_RECREATE_DISKS INSTANCE_SET_PARAMS SNAPSHOT_CREATE
    SNAPSHOT_REMOVE SNAPSHOT_ROLLBACK INSTANCE_SET_PARAMS+relabel`,
  admin: `BACKUP_RESTORE+named INSTANCE_CREATE+import INSTANCE_CREATE+hvparams INSTANCE_CREATE+bridge
    INSTANCE_SET_PARAMS+join INSTANCE_SET_PARAMS+uncheck INSTANCE_SET_PARAMS+readdress INSTANCE_SET_PARAMS+evade
    NETWORK_ADD+overlay NETWORK_SET_PARAMS+ungroup NETWORK_SET_PARAMS+unforward NETWORK_SET_PARAMS+trust
    INSTANCE_SET_PARAMS+hvparams TAGS_DEL+cluster TAGS_SET+cluster`,
  'admin cluster': `BACKUP_SCHEDULE_ADD BACKUP_SCHEDULE_REMOVE BACKUP_SCHEDULE_RUN
    BACKUP_TARGET_ADD BACKUP_TARGET_REMOVE BACKUP_TARGET_SET_PARAMS BACKUP_TARGET_TAKE_OVER
    BACKUP_SCHEDULE_SET_PARAMS BALANCE_RUN CLUSTER_SET_PARAMS CLUSTER_VERIFY DISK_REMOVE GROUP_ASSIGN_NODES
    FIREWALL_ADD FIREWALL_REMOVE FIREWALL_SET_PARAMS POOL_ADD POOL_MARK POOL_REMOVE POOL_SET_PARAMS
    REPLICA_SEND REPLICATION_ADD REPLICATION_REMOVE REPLICATION_RUN REPLICATION_SET_PARAMS SITE_PROMOTE SITE_RELEASE SITE_SWITCH
    DISK_MOVE GROUP_EVACUATE IMAGE_ADD IMAGE_REMOVE INSTANCE_CHANGE_GROUP INSTANCE_MOVE INSTANCE_VERIFY_DISKS
    MAINTENANCE_RUN NETWORK_CONNECT NETWORK_DISCONNECT NODE_REMOVE NODE_UNDRAIN`,
  'admin groups': 'GROUP_ADD GROUP_REMOVE GROUP_RENAME+named GROUP_SET_PARAMS TAGS_DEL+group TAGS_SET+group',
  'admin shop*': `INSTANCE_CLONE+tagged INSTANCE_FAILOVER INSTANCE_MIGRATE INSTANCE_REINSTALL
    INSTANCE_MOVE_DISK INSTANCE_REPLACE_DISKS TAGS_DEL+instance TAGS_SET+instance`,
  'admin shop cloner renamer': 'INSTANCE_CREATE',
  'admin shop': 'INSTANCE_CREATE+tags',
  'admin shop* power': 'INSTANCE_REBOOT INSTANCE_SHUTDOWN INSTANCE_STARTUP',
  'admin cloner': 'INSTANCE_SET_PARAMS+attach',
  'admin networks': 'NETWORK_ADD NETWORK_REMOVE NETWORK_RENAME+named NETWORK_SET_PARAMS',
  'admin nodes': 'NODE_EVACUATE NODE_MIGRATE NODE_POWERCYCLE NODE_SET_PARAMS',
};

const internal_ops: Verdicts = {
  'admin cluster': `BACKUP_CONFIG CLUSTER_ACTIVATE_MASTER_IP CLUSTER_DEACTIVATE_MASTER_IP CLUSTER_DESTROY
    CLUSTER_IMPORT CLUSTER_POST_INIT CLUSTER_REDIST_CONF CLUSTER_RENAME CLUSTER_RENEW_CRYPTO
    CLUSTER_REPAIR_DISK_SIZES CLUSTER_UPGRADE CLUSTER_VERIFY_CONFIG CLUSTER_VERIFY_DISKS
    CLUSTER_VERIFY_GROUP GROUP_VERIFY_DISKS HOOKS_RUN INSTANCE_AWAIT_SYNC INSTANCE_CONSOLE INSTANCE_RELEASE
    REPLICA_HANDOVER REPLICA_PROMOTE SITE_START CLUSTER_BURNIN BURNIN_DISCONNECT
    INSTANCE_REMAKE INSTANCE_TAKE_OVER NODE_ADD NODE_FENCE_TEST NODE_GO_DOWN NODE_MODIFY_STORAGE
    OOB_COMMAND QUERY_FIELDS REPAIR_NODE_STORAGE RESTRICTED_COMMAND TAGS_GET TAGS_SEARCH
    TEST_ALLOCATOR TEST_DELAY TEST_DUMMY TEST_JQUEUE TEST_OS_PARAMS UNKNOWN`,
  admin: 'CLUSTER_CONFIG_QUERY CLUSTER_QUERY EXT_STORAGE_DIAGNOSE OS_DIAGNOSE QUERY',
  'admin cloner renamer': 'INSTANCE_MULTI_ALLOC+none INSTANCE_MULTI_ALLOC INSTANCE_MULTI_ALLOC+malformed',
  'admin shop cloner renamer': 'INSTANCE_MULTI_ALLOC+one',
  'admin reader planner shop*': 'INSTANCE_QUERY_DATA+listed',
  'admin reader cluster planner': 'NODE_QUERYVOLS',
  'admin reader planner nodes': 'NODE_QUERY_STORAGE+listed NODE_QUERY_STORAGE+unlisted NODE_QUERY_STORAGE',
  'admin reader planner': 'INSTANCE_QUERY_DATA+unlisted INSTANCE_QUERY_DATA',
};

type Bearer = Parameters<typeof permitOp>[0];
/** Returns whether the request is passed on unchanged. */
type Ask = (who: Bearer, name: string, variant?: object) => boolean | Promise<boolean>;

const callMethod: Ask = async (who, name, variant) => {
  const params = { instance: 'web.shop', job: 1, jobs: [{ ops: [] }], ...variant };
  const passed: object[] = [];
  await tokenGuard(() => who)(name as keyof ApiMethods, params, async (given) => {
    passed.push(given);
    return {
      fields: [],
      data: [],
      node: 'node1',
      nodes: [],
      instances: [],
      unreachable: [],
      targets: [],
      backups: [],
    };
  });
  return isDeepStrictEqual(passed, [params]);
};
const readRows: Ask = (who, what) => callMethod(who, 'query2', { what });
const submitOp: Ask = (who, name, variant) => {
  const kind = /^(NODE|GROUP|NETWORK)_/.exec(name)?.[1]?.toLowerCase() ?? 'instance';
  const target = !['INSTANCE_MULTI_ALLOC', 'NODE_QUERYVOLS'].includes(name) && {
    [`${kind}_name`]: 'web.shop',
  };
  const op = { OP_ID: `OP_${name}`, ...target, ...variant };
  return isDeepStrictEqual(permitOp(who, op), op);
};

async function allowedTokens(ask: Ask, label: string): Promise<string> {
  const [subject = '', variant = ''] = label.split('+');
  const allowed: string[] = [];
  for (const [name, rights] of Object.entries(tokens)) {
    try {
      const unchanged = await ask({ state, token: { name, uuid: name, rights } }, subject, variants[variant]);
      allowed.push(unchanged ? name : `${name}*`);
    } catch (error) {
      if ((error as { status?: number }).status !== 403) throw error;
    }
  }
  return allowed.join(' ') || 'nobody';
}

async function check(ask: Ask, verdicts: Verdicts): Promise<void> {
  for (const [allowed, labels] of Object.entries(verdicts))
    for (const label of labels.split(/\s+/))
      assert.equal(`${label}: ${await allowedTokens(ask, label)}`, `${label}: ${allowed}`);
}

test('each method is allowed for exactly the expected tokens', () => check(callMethod, methods));
test('each query resource is readable by exactly the expected tokens', () => check(readRows, resources));
test('each public opcode is allowed for exactly the expected tokens', () => check(submitOp, public_ops));
test("each internal opcode of Ganeti's routes is allowed for exactly the expected tokens", () =>
  check(submitOp, internal_ops));

test('POST /skein/v1/jobs accepts the public opcodes and refuses the internal ones', () => {
  for (const verdicts of [public_ops, internal_ops])
    for (const [name] of Object.values(verdicts)
      .join(' ')
      .matchAll(/[A-Z_]+/g))
      assert.equal(public_opcodes.includes(`OP_${name}`), verdicts === public_ops, name);
});

test("a role in another project does not let an instance's reader see its filters", async () => {
  const token = { name: 'a', uuid: 'a', rights: ['instance:read'] };
  const who = { state, token, roles: new Map([['bank', 'admin']]) };
  for (const name of ['firewall.counters', 'firewall.log', 'firewall.check'])
    await assert.rejects(callMethod(who, name, { to: 'web.shop' }), { status: 403 });
  const passed = await tokenGuard(() => who)('firewall.totals', {}, async (params) => params);
  assert.deepEqual(passed.reader.token.rights, []);
});

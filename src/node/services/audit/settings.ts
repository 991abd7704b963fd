/**
 * Lists the settings of each kind of object whose old and new values the audit trail records. A field that is
 * not named here is never recorded. Pure.
 */
import type { StateView } from '../../../config/api.ts';
import { cluster_parameters } from '../../../config/cluster/cluster-parameters.ts';
import { memberName } from '../../../config/devices/pools.ts';
import type { Tables } from '../../../config/model.ts';

export type Settings = Readonly<Record<string, unknown>>;

/**
 * Free text and the parameters of other programs may hold secrets, so the trail says only that they have
 * changed.
 */
export const hidden_setting =
  /^(description|osparams\w*|diskparams\.ext|password|secret|s3|encryption_key|delivery|cluster_domain_secret)(\.|$)|(_args|_extra|auth_params)$/;

const pick = (object: object, names: string): Settings =>
  Object.fromEntries(names.split(/\s+/).map((name) => [name, (object as Settings)[name]]));

const namesOf = (
  state: StateView,
  table: 'nodes' | 'groups' | 'networks',
  uuids: readonly (string | null)[],
): readonly string[] =>
  uuids.flatMap((uuid) => (uuid === null ? [] : (state.get(table, uuid)?.name ?? uuid)));

export const settings_of = {
  cluster: (cluster) =>
    pick(
      cluster,
      `cluster_name feature_level hv_state_static disk_state_static cluster_domain_secret osparams_private_cluster ${Object.keys(cluster_parameters).join(' ')}`,
    ),
  instances: (instance, state) => ({
    ...pick(instance, 'name description os disk_template beparams'),
    offline: instance.admin_state === 'offline' || null,
    node: namesOf(state, 'nodes', [instance.primary_node]),
    disk: { ...instance.disks.map((uuid) => pick(state.get('disks', uuid) ?? {}, 'name size mode')) },
    nic: {
      ...instance.nics.map((nic) => ({
        ...pick(nic, 'name mac ip more_ips'),
        network: namesOf(state, 'networks', [nic.network]),
        ...nic.nicparams,
      })),
    },
    devices: instance.devices?.map(({ pool }) => pool),
    ...pick(instance, 'hvparams osparams osparams_private'),
  }),
  nodes: (node) =>
    pick(
      node,
      'name primary_ip secondary_ip offline drained master_candidate master_capable vm_capable powered ndparams hv_state_static disk_state_static',
    ),
  groups: (group) =>
    pick(group, 'name alloc_policy ndparams diskparams ipolicy hv_state_static disk_state_static'),
  networks: (network) =>
    pick(
      network,
      'name network gateway network6 gateway6 mac_prefix reserved firewall source_check dhcp dns_servers dns_domain mtu nat forwards',
    ),
  device_pools: (pool, state) => ({
    tied: pool.is_tied,
    devices: pool.members.map((member) => memberName(state, member)),
  }),
  security_groups: (group) => pick(group, 'description allow drop'),
  projects: (project, state) => ({
    ...pick(project, 'description quota pools device_pools backup_targets backup_limits'),
    networks: namesOf(state, 'networks', project.networks),
    groups: project.groups === null ? 'all' : namesOf(state, 'groups', project.groups),
  }),
  backup_targets: (target) => pick(target, 'kind location compress format timeout_s s3 encryption_key'),
  backup_schedules: (schedule, state) => ({
    ...pick(schedule, 'target cron timezone tags keep parallel paused'),
    groups: namesOf(state, 'groups', schedule.groups),
  }),
  replication_rules: (rule) => pick(rule, 'tags every_s keep paused'),
  sites: (site) =>
    pick(
      site,
      'addresses target disk_template networks pools bandwidth_mbit start_wait_s min_keep_s keep_removed_s paused',
    ),
  users: ({ rights, password_hash, totp }) => ({
    rights,
    password: password_hash,
    one_time_codes: totp && 'on',
  }),
  api_tokens: (token) => pick(token, 'rights role'),
  realms: (realm) => pick(realm, 'settings valid_s secret grants'),
  alert_targets: (target) => ({ ...pick(target, 'kind format min_severity'), delivery: target.settings }),
} satisfies { readonly [T in keyof Tables]?: (object: Tables[T], state: StateView) => Settings };

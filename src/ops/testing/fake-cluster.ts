/** Creates the initial configuration of the fake cluster that the tests of the job engine use. */

import { loose_ipolicy } from '../../config/cluster/ipolicy.ts';
import type { Command } from '../../config/commands.ts';
import { default_ha } from '../../config/defaults.ts';
import { known_levels } from '../../config/levels.ts';
import type { Cluster, Node, NodeGroup } from '../../config/model.ts';

const born = { serial_no: 1, ctime: 1, mtime: 1 };

function newNode(n: number, uuid: string): Node {
  return {
    ...born,
    uuid,
    tags: [],
    name: `n${n}`,
    member: n,
    peer_id: `peer${n}`,
    addresses: [`/ip4/10.0.0.${n}/tcp/1`],
    primary_ip: `10.0.0.${n}`,
    secondary_ip: `10.0.0.${n}`,
    group: 'group-1',
    offline: false,
    drained: false,
    master_candidate: true,
    master_capable: true,
    vm_capable: true,
    ndparams: {},
    boot: 1,
    health: 'member',
    health_since: 1,
    health_reason: '',
  };
}

export function initCluster(apply: (command: Command) => unknown, node_uuids: readonly string[]): void {
  const cluster: Cluster = {
    ...born,
    uuid: 'cluster-1',
    tags: [],
    cluster_name: 'test',
    master_ip: '',
    master_netdev: '',
    master_netmask: 32,
    use_external_mip_script: false,
    primary_ip_family: 2,
    mac_prefix: 'aa:00:00',
    enabled_hypervisors: ['fake', 'lxc'],
    enabled_disk_templates: ['sharedfile', 'file', 'diskless', 'mirror'],
    hvparams: {},
    os_hvp: {},
    beparams: {},
    nicparams: {},
    ndparams: {},
    diskparams: {},
    ipolicy: loose_ipolicy,
    osparams: {},
    candidate_pool_size: 5,
    max_running_jobs: 20,
    file_storage_dir: '/srv/file',
    shared_file_storage_dir: '/srv/shared',
    ha: default_ha,
    generation: 0,
    feature_level: known_levels.newest,
  };
  const group: NodeGroup = {
    ...born,
    uuid: 'group-1',
    tags: [],
    name: 'default',
    alloc_policy: 'preferred',
    ndparams: {},
    diskparams: {},
  };
  apply({ type: 'cluster-init', time: 1, cluster, group, node: newNode(1, node_uuids[0]!) });
  for (let n = 2; n <= node_uuids.length; n++) {
    const { uuid, name, peer_id, addresses, primary_ip } = newNode(n, node_uuids[n - 1]!);
    const secret_hash = 'a'.repeat(64);
    apply({
      type: 'token-add',
      time: 1,
      id: `t${n}`,
      secret_hash,
      expires: 1e9,
      group: 'group-1',
      master_capable: true,
      vm_capable: true,
    });
    apply({
      type: 'node-join',
      time: 1,
      token: `t${n}`,
      secret_hash,
      peer_id,
      uuid,
      name,
      addresses,
      primary_ip,
      boot: 1,
    });
  }
}

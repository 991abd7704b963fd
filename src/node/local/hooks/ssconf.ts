/**
 * Generates the contents of Ganeti's `ssconf_*` files, which scripts read on every node. This file does no
 * I/O.
 */

import type { StateView } from '../../../config/api.ts';
import { default_hvparams } from '../../../config/hypervisors/index.ts';
import type { Node } from '../../../config/model.ts';
import { fillNdParams } from '../../../config/params.ts';
import { rangeTexts } from '../../../ops/opcodes/cluster/uid-pool.ts';
import { oneLine } from '../../../text/escape.ts';
import { ganeti_version } from '../../base/api/api-data.ts';

const yesNo = (value: boolean): string => (value ? 'True' : 'False');

/**
 * Returns the content of each file, keyed by the file name without `ssconf_`. The result is empty if the host
 * is not in a cluster.
 * @param master The name of the leader, or '' if it is unknown.
 */
export function ssconfOf(state: StateView, master: string): Readonly<Record<string, string>> {
  const cluster = state.get('cluster', 'cluster');
  if (!cluster) return {};
  const nodes = [...state.list('nodes')].sort((a, b) => (a.name < b.name ? -1 : 1));
  const candidates = nodes.filter((node) => node.master_candidate);
  const names = (of: readonly { readonly name: string }[]) => of.map(({ name }) => name).sort();
  const each = (of: readonly Node[], text: (node: Node) => string) => of.map(text);
  const sshPort = (node: Node) =>
    fillNdParams(cluster, state.get('groups', node.group) ?? { ndparams: {} }, node).ssh_port;
  const hypervisors = cluster.enabled_hypervisors.map((name) => {
    const params = { ...default_hvparams[name], ...cluster.hvparams[name] };
    const lines = Object.entries(params).map(([key, value]) => `${key}=${value ?? ''}`);
    return [`hvparams_${name}`, lines] as const;
  });
  const lists: Readonly<Record<string, readonly string[]>> = {
    cluster_name: [cluster.cluster_name],
    cluster_tags: cluster.tags,
    enabled_user_shutdown: [yesNo(cluster.enabled_user_shutdown === true)],
    file_storage_dir: [cluster.file_storage_dir],
    shared_file_storage_dir: [cluster.shared_file_storage_dir],
    gluster_storage_dir: [''],
    hypervisor_list: cluster.enabled_hypervisors,
    ...Object.fromEntries(hypervisors),
    instance_list: names(state.list('instances')),
    maintain_node_health: [yesNo(false)],
    master_candidates: names(candidates),
    master_candidates_ips: each(candidates, (node) => node.primary_ip),
    master_candidates_certs: [],
    master_ip: [cluster.master_ip],
    master_netdev: [cluster.master_netdev],
    master_netmask: [String(cluster.master_netmask)],
    master_node: [master],
    networks: state.list('networks').map(({ uuid, name }) => `${uuid} ${name}`),
    node_list: names(nodes),
    node_primary_ips: each(nodes, (node) => `${node.name} ${node.primary_ip}`),
    node_secondary_ips: each(nodes, (node) => `${node.name} ${node.secondary_ip}`),
    node_vm_capable: each(nodes, (node) => `${node.name}=${yesNo(node.vm_capable)}`),
    nodegroups: state.list('groups').map(({ uuid, name }) => `${uuid} ${name}`),
    offline_nodes: names(nodes.filter((node) => node.offline)),
    online_nodes: names(nodes.filter((node) => !node.offline)),
    primary_ip_family: [String(cluster.primary_ip_family)],
    release_version: [ganeti_version],
    ssh_ports: each(nodes, (node) => `${node.name}=${sshPort(node)}`),
    uid_pool: rangeTexts(cluster.uid_pool ?? []),
  };
  return Object.fromEntries(
    Object.entries(lists).map(([name, lines]) => [name, lines.map((line) => `${oneLine(line)}\n`).join('')]),
  );
}

/**
 * What people from Incus, Proxmox, virsh, Docker and Multipass type, and what it means in Skein. The table is
 * used only for command lines that would otherwise be refused, so it cannot change a real command.
 *
 * A guess runs only if it means the same in all of those tools, or does less harm here. Any other gets a
 * hint (hint.ts). For example, `destroy` deletes a guest in Proxmox, but only powers it off in virsh.
 */

/** Each row has the words that are typed, with commas between alternatives, and what they stand for. */
export type Guesses = readonly (readonly [typed: string, meant: string])[];

/** These verbs work in every group that has the command. */
export const verbs: Guesses = [
  ['ls, ps', 'list'],
  ['get, describe, inspect', 'info'],
  ['new', 'add'],
  ['set', 'modify'],
  ['rm, del', 'remove'],
  ['restart', 'reboot'],
];

/** The word `instance` can be left out before these verbs. */
export const instance_verbs: readonly string[] = [
  ...['start', 'startup', 'stop', 'shutdown', 'reboot', 'restart', 'console', 'migrate', 'failover'],
  ...['info', 'show', 'inspect', 'why', 'create', 'clone', 'rename', 'modify', 'set'],
  ...['remove', 'delete', 'rm'],
];

/** These words are replaced. The plural of a group's name works too, and alone it means `list`. */
export const replacements: Guesses = [
  ['version', '--version'],
  ['vm, guest, domain', 'instance'],
  ['net', 'network'],
  ['task, operation', 'job'],
  ['events, monitor', 'watch'],
  ['stats', 'top'],
  ['log', 'logs'],
  ['health', 'alert list'],
  ['dominfo, instance status', 'instance info'],
  ['terminal, instance terminal', 'instance console'],
  ['hosts list, hosts ls, hosts, host list, host ls, cluster list, cluster nodes', 'node list'],
  ['host info, node status', 'node info'],
  ['cluster status', 'status'],
  ['pools, pool list, pool-list, storage ls, storage status', 'storage pools'],
  ['volumes, volume list, volume ls', 'disk list'],
  ['net-list', 'network list'],
  ['snapshot-list, listsnapshot', 'snapshot list'],
];

/** One argument too many after these commands gets a hint. */
export const argument_hints: Guesses = [
  ['status', 'skein instance info NAME, or skein node info NODE'],
  ['cluster info', 'skein node info NODE'],
  ['cluster rename', 'skein node rename NODE NEW-NAME, to rename a host'],
  ['disk move', 'skein disk move NAME 0 --pool POOL'],
];

/** One argument too many after these commands is the value of this option. */
export const last_arguments: Readonly<Record<string, (value: string) => string>> = {
  'instance migrate': () => '--target-node',
  'instance failover': () => '--target-node',
  'instance move': () => '--node',
  'network add': (subnet) => (subnet.includes(':') ? '--network6' : '--network'),
};

/**
 * What Skein offers for each noun of vocabulary.ts. A command is written in backticks, without `skein`.
 * The first subject whose nouns were all typed counts, so parts come before what they belong to.
 */
import type { Noun, Verb } from './vocabulary.ts';

export interface Subject {
  readonly nouns: readonly Noun[];
  /** Other nouns that may be typed without changing the meaning. `instance` and `cluster` always may. */
  readonly within?: readonly Noun[];
  /** Skein's group of commands. Its `list`, `info`, `add`, `remove`, `modify` and `rename` need no hint. */
  readonly group?: string;
  readonly hints?: Readonly<Partial<Record<Verb, string>>>;
  /** The hint if there is no verb. Without a `group`, it is also the hint for all other verbs. */
  readonly otherwise?: string;
}

const instance_info = '`instance info NAME`';
const power_off = '`instance stop --timeout 0 NAME` to power it off';
const add_disk = '`instance modify --disk add:size=10g NAME`';
const detach_disk = '`instance modify --disk 1:detach NAME`, which keeps the data of disk 1';
const add_nic = '`instance modify --net add:network=NETWORK,ip=pool NAME`';
const remove_nic = '`instance modify --net 1:remove NAME`, which removes NIC 1';
const add_device = `${add_disk}, or ${add_nic}`;
const remove_device = '`instance modify --disk 1:detach NAME`, or `instance modify --net 1:remove NAME`';
const add_image = '`image add NAME URL-OR-FILE`';
const add_node = '`node add`, which prints the command for the new host';
const drain = '`node drain NODE`';
const undrain = '`node undrain NODE`';
const migrate = '`instance migrate -n NODE NAME`';
const protection = '`list -o name,protection`';
const no_failover = '`repair suspend instance NAME`, which turns its automatic failover off';
const shell = '`instance console NAME`, or ssh to the address in `list`';

export const subjects: readonly Subject[] = [
  { nouns: ['version'], otherwise: '`--version`' },
  { nouns: ['hostname'], otherwise: '`node list` for the hosts, or `list` for the guests' },
  {
    nouns: ['all'],
    within: ['node'],
    hints: {
      list: '`list`',
      start: '`instance start --primary NODE`',
      stop: '`instance stop --primary NODE`',
      move: '`node migrate NODE`',
    },
    otherwise: '`instance --help`',
  },
  { nouns: ['checkpoint'], otherwise: '`backup create NAME`, which finds the changed data itself' },
  {
    nouns: ['file-system'],
    otherwise: '`snapshot create NAME`, which has the guest agent freeze the file systems',
  },
  { nouns: ['backup', 'job'], otherwise: '`backup schedule list`, or `backup schedule --help`' },
  {
    nouns: ['maintenance'],
    within: ['node', 'ha'],
    hints: { disable: undrain },
    otherwise: `${drain}, or \`maintenance run\` to reboot hosts in turn`,
  },
  { nouns: ['ha', 'group'], otherwise: '`group --help`; an instance fails over within its node group' },
  { nouns: ['ha', 'rule'], otherwise: '`tag --help`; the tags of an instance set its placement rules' },
  {
    nouns: ['ha'],
    hints: {
      list: protection,
      info: `${protection}, or \`ha status\``,
      add: '`ha protect NAME`',
      enable: '`ha protect NAME`',
      modify: '`ha protect NAME`, or `instance start NAME` and `instance stop NAME` for its state',
      remove: no_failover,
      disable: no_failover,
      move: `${migrate}, or \`instance failover -n NODE NAME\` to restart it there`,
      start: '`instance start NAME`',
      stop: '`instance stop NAME`',
    },
    otherwise: '`ha --help`',
  },
  {
    nouns: ['node', 'saved-state'],
    otherwise: '`node prepare-shutdown NODE`, before you shut the host down',
  },
  { nouns: ['saved-state'], otherwise: '`instance stop NAME`, because Skein cannot suspend a guest' },
  { nouns: ['pool', 'autostart'], otherwise: '`storage pool list`; a pool needs no start' },
  { nouns: ['network', 'autostart'], otherwise: '`network connect NETWORK`, which lasts across reboots' },
  {
    nouns: ['autostart'],
    otherwise: '`instance start NAME`, which also starts it after a reboot of its host',
  },
  {
    nouns: ['migration-speed'],
    otherwise: '`instance modify -H migration_bandwidth=100,migration_downtime=30 NAME`, in MiB/s and ms',
  },
  { nouns: ['usage'], otherwise: '`top`' },
  { nouns: ['event'], otherwise: '`watch`' },
  {
    nouns: ['job'],
    within: ['disk', 'node'],
    group: 'job',
    hints: {
      info: '`job list`, and then `job info ID`',
      cancel: '`job cancel ID`',
      stop: '`job cancel ID`',
      remove: '`job cancel ID`, or `job archive ID` if it has ended',
    },
    otherwise: '`job list`, and then `job info ID`',
  },
  {
    nouns: ['lock'],
    otherwise: '`job list`; only a job locks an instance, until it ends or `job cancel ID`',
  },
  { nouns: ['instance', 'log'], otherwise: '`instance console --log NAME`' },
  { nouns: ['log'], otherwise: '`logs NODE`, or `instance console --log NAME`' },
  { nouns: ['console'], otherwise: '`instance console NAME`' },
  { nouns: ['screen'], otherwise: 'the graphical console in the web interface, or `instance console NAME`' },
  { nouns: ['file'], otherwise: 'scp with the address in `list`' },
  { nouns: ['cloud-init'], otherwise: '`instance modify --user-data FILE --ssh-key FILE NAME`' },
  {
    nouns: ['password'],
    otherwise: '`instance console NAME` for a guest, or `user passwd USER` for the web interface',
  },
  { nouns: ['agent'], hints: { info: instance_info }, otherwise: shell },
  { nouns: ['address'], otherwise: '`list -o name,known_address`' },
  { nouns: ['description'], otherwise: '`instance modify --description TEXT NAME`' },
  { nouns: ['pinning'], otherwise: '`instance modify -H cpu_mask=0-3 NAME`' },
  { nouns: ['tuning'], otherwise: '`instance list-parameters`, for what -H can set' },
  { nouns: ['disk', 'limit'], otherwise: '`instance modify --disk 0:total-iops=500 NAME`' },
  { nouns: ['nic', 'limit'], otherwise: '`instance modify --net 0:rate_in=100mbit,rate_out=20mbit NAME`' },
  { nouns: ['node', 'memory'], otherwise: '`node list`' },
  { nouns: ['node', 'cpu'], otherwise: '`node info NODE`' },
  { nouns: ['memory'], hints: { info: instance_info }, otherwise: '`instance modify --memory 4g NAME`' },
  { nouns: ['cpu'], hints: { info: instance_info }, otherwise: '`instance modify --cpus 2 NAME`' },
  {
    nouns: ['cdrom'],
    hints: { list: '`image list`', add: add_image, import: add_image, pull: add_image },
    otherwise: '`instance modify --iso IMAGE NAME`, or `instance eject NAME`',
  },
  {
    nouns: ['template'],
    hints: { list: '`image list`' },
    otherwise: `\`instance clone NAME NEW-NAME\`, which copies any instance, or ${add_image}`,
  },
  {
    nouns: ['profile'],
    otherwise:
      '`cluster modify --help` for the defaults of all instances, or `instance modify --help` for one',
  },
  {
    nouns: ['forward'],
    within: ['network'],
    hints: { list: '`network info NETWORK`', info: '`network info NETWORK`' },
    otherwise: '`network modify --help`, for --add-forward and --remove-forward',
  },
  { nouns: ['firewall', 'rule'], otherwise: '`firewall modify --help`, for --allow and --drop' },
  { nouns: ['firewall'], within: ['network'], group: 'firewall' },
  {
    nouns: ['snapshot'],
    within: ['pool', 'disk'],
    group: 'snapshot',
    hints: {
      info: '`snapshot list NAME`, and then `snapshot info NAME SNAPSHOT`',
      list: '`snapshot list NAME`',
      add: '`snapshot create NAME`',
      remove: '`snapshot delete NAME SNAPSHOT`',
      restore: '`snapshot rollback NAME SNAPSHOT`',
      copy: '`instance clone --snapshot SNAPSHOT NAME NEW-NAME`',
    },
    otherwise: '`snapshot create NAME`, or `snapshot --help`',
  },
  {
    nouns: ['backup'],
    within: ['pool'],
    group: 'backup',
    hints: {
      add: '`backup create NAME`',
      start: '`backup create NAME`',
      run: '`backup create NAME`, or `backup schedule run SCHEDULE`',
      remove: '`backup delete NAME BACKUP`',
      restore: '`backup restore NAME`',
      prune: '`backup prune --target TARGET --keep-last 3 NAME`',
    },
    otherwise: '`backup create NAME`, or `backup --help`',
  },
  {
    nouns: ['image'],
    group: 'image',
    hints: { add: add_image, import: add_image, pull: add_image, copy: add_image, find: '`image available`' },
  },
  {
    nouns: ['host-interface'],
    otherwise: '`network --help`; the interfaces of a host are left to its own tools',
  },
  {
    nouns: ['nic'],
    within: ['network', 'device'],
    hints: {
      list: instance_info,
      info: instance_info,
      add: add_nic,
      attach: add_nic,
      remove: remove_nic,
      detach: remove_nic,
    },
    otherwise: '`instance modify --help`, for --net',
  },
  {
    nouns: ['disk'],
    within: ['pool', 'device'],
    group: 'disk',
    hints: {
      add: add_disk,
      attach: `${add_disk}, or \`instance modify --disk attach:name=DISK NAME\` for a detached disk`,
      detach: detach_disk,
      remove:
        '`disk remove DISK` for a detached disk, or `instance modify --disk 1:remove NAME`; both delete its data',
      modify: '`instance modify --help`, for --disk',
      rename: '`instance modify --disk 0:name=NEW-NAME NAME`',
      move: '`disk move NAME 0 --pool POOL`',
      copy: '`disk move NAME 0 --pool POOL` to move a disk, or `instance clone NAME NEW-NAME`',
      resize: '`instance grow-disk NAME 0 10g`, which adds 10 GiB to its first disk',
      import: `${add_image}, and then \`instance add --image IMAGE NAME\``,
      export: '`instance export --ova FILE NAME`',
    },
  },
  { nouns: ['node', 'device'], otherwise: '`node info NODE`' },
  {
    nouns: ['device'],
    hints: {
      list: instance_info,
      info: instance_info,
      add: add_device,
      attach: add_device,
      remove: remove_device,
      detach: remove_device,
    },
    otherwise: '`instance modify --help`, for --disk and --net',
  },
  {
    nouns: ['network'],
    group: 'network',
    hints: {
      add: '`network add --network 10.0.0.0/24 NETWORK`',
      attach: add_nic,
      detach: remove_nic,
      start: '`network connect NETWORK`',
      stop: '`network disconnect NETWORK`',
      destroy: '`network disconnect NETWORK` to stop using it, or `network remove NETWORK` to delete it',
    },
  },
  {
    nouns: ['pool'],
    group: 'storage pool',
    hints: {
      list: '`storage pool list`, or `disk list` for their contents',
      find: '`node list-storage`',
      add: '`storage pool add POOL --dir DIRECTORY`',
      info: '`storage pool list`, or `storage pool info POOL`',
      drain: '`storage pool drain --help`',
    },
  },
  {
    nouns: ['quorum'],
    otherwise:
      '`raft status`; Skein chooses the voters itself, and the runbook "Quorum is lost" says what to do without a quorum',
  },
  { nouns: ['certificate'], otherwise: '`cluster renew-crypto --help`, or `cluster acme --help`' },
  {
    nouns: ['cluster', 'token'],
    hints: { revoke: '`node revoke-token ID`', remove: '`node revoke-token ID`' },
    otherwise: '`node add` for a join token, or `token list` for those of the API',
  },
  { nouns: ['token'], within: ['user'], group: 'token' },
  { nouns: ['realm'], within: ['user'], group: 'realm' },
  { nouns: ['cluster', 'role'], otherwise: '`node modify --help` for the role of a node, or `user --help`' },
  { nouns: ['role'], otherwise: '`user modify --help` for rights, or `project grant --help` for roles' },
  { nouns: ['user'], group: 'user' },
  { nouns: ['group'], group: 'group', hints: { attach: '`group assign-nodes GROUP NODE`' } },
  { nouns: ['project'], group: 'project' },
  { nouns: ['instance', 'remote'], otherwise: '`site --help`, which moves instances to another cluster' },
  {
    nouns: ['remote'],
    group: 'remote',
    hints: { move: '`site --help`, which moves instances to another cluster' },
  },
  { nouns: ['replication'], group: 'replication' },
  { nouns: ['alert'], otherwise: '`alert list`, or `alert target --help`' },
  { nouns: ['tag'], otherwise: '`tag --help`' },
  {
    nouns: ['node'],
    group: 'node',
    hints: {
      add: add_node,
      join: add_node,
      drain,
      move: '`node migrate NODE`',
      restore: undrain,
      reboot: '`maintenance run NODE`',
      stop: '`node prepare-shutdown NODE`, before you shut the host down',
    },
    otherwise: '`node info NODE`, or `node --help`',
  },
  {
    nouns: ['cluster'],
    hints: {
      list: '`node list`',
      info: '`status`, or `cluster info`',
      add: `\`setup NAME\` for a new cluster, or ${add_node}`,
      enable: '`setup NAME`',
      join: add_node,
      remove: '`node remove NODE`, which takes one host out of the cluster',
      modify: '`cluster modify --help`, or `node modify --help` for one host',
      drain,
      restore: undrain,
      stop: '`cluster shutdown`, which stops all guests and hosts',
    },
    otherwise: '`cluster --help`',
  },
  {
    nouns: ['instance'],
    group: 'instance',
    hints: {
      info: instance_info,
      add: '`instance add --help` for a guest, or `setup` for a cluster',
      remove: '`instance remove NAME`, which also deletes its disks',
      modify: '`instance modify --memory 4g --cpus 2 NAME`',
      attach: '`instance console NAME`',
      detach: detach_disk,
      move: `${migrate}, or \`instance rename NAME NEW-NAME\``,
      copy: '`instance clone NAME NEW-NAME`',
      resize: '`instance grow-disk NAME 0 10g`, which adds 10 GiB to its first disk',
      start: '`instance start NAME`',
      stop: `\`instance stop NAME\`, or ${power_off}`,
      destroy: `${power_off}, or \`instance remove NAME\` to delete it with its disks`,
      reboot: '`instance reboot NAME`',
      reset: '`instance reboot --type soft NAME`, which resets it at once',
      restore: '`snapshot rollback NAME SNAPSHOT`, or `backup restore NAME`',
      rebuild: '`instance reinstall NAME`, which erases its disks',
      import: '`instance import FILE` for an OVA file, or `import --help`',
      export: '`instance export --ova FILE NAME`, or `backup create NAME`',
      pull: add_image,
      find: '`image available`',
      run: '`launch IMAGE NAME`',
      drain,
      cancel: '`job cancel ID`',
      login: '`remote add NAME URL`, or `remote login`',
    },
  },
];

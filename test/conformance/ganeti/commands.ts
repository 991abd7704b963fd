/**
 * The commands that are run against both Ganeti and Skein, in this order. Each also says which part of its
 * output is compared, in addition to the exit status.
 */

export interface Command {
  readonly line: string;
  /**
   * The part of the output that is compared:
   * - `all` (the default): every line except those of a job's log.
   * - `words`: the words of the first line, which is a table's header.
   * - `labels`: each line up to its colon, with its indentation.
   * - `json`: the parsed value.
   * - `none`: nothing. This is for help texts and versions.
   */
  readonly output?: 'all' | 'words' | 'labels' | 'json' | 'none';
}

const lists = ['instance', 'node', 'group', 'network', 'job', 'os', 'backup', 'filter'];
/**
 * A `list` command without headers. The options come first, because Ganeti treats everything after a name as
 * another name.
 */
const bare = (noun: string, rest: string): Command => ({
  line: `gnt-${noun} list --no-headers --separator=| -o ${rest}`,
  output: 'all',
});

/** Commands that change nothing, so they may run concurrently. */
export const looks: readonly Command[] = [
  ...lists.map((noun): Command => ({ line: `gnt-${noun} list`, output: 'words' })),
  ...['instance', 'node'].flatMap((noun): readonly Command[] => [
    { line: `gnt-${noun} list nosuch` },
    { line: `gnt-${noun} info nosuch` },
  ]),
  { line: 'gnt-instance list-fields', output: 'words' },
  { line: 'gnt-instance list -o name,nosuch' },
  { line: 'gnt-instance list --nosuch' },
  { line: 'gnt-instance nosuch', output: 'none' },
  bare('instance', 'name,status,pnode,os,admin_state,be/maxmem,be/vcpus,disk_template,nic.count'),
  bare('instance', 'name,disk.sizes,disk.count,nic.ips,nic.modes,tags,hypervisor'),
  bare('instance', "name -F status=='running'"),
  bare('instance', 'name,be/maxmem,be/minmem --units=m'),
  bare('instance', 'name web*'),
  bare('node', 'name,role,offline,drained,master_candidate,vm_capable,group,pinst_cnt,pinst_list,tags'),
  bare('group', 'name,alloc_policy,node_cnt,node_list,pinst_cnt,tags'),
  bare('network', 'name,network,gateway,free_count,reserved_count,group_list,tags'),
  { line: 'gnt-cluster info', output: 'labels' },
  { line: 'gnt-instance info web1', output: 'labels' },
  { line: 'gnt-instance info web2', output: 'labels' },
  { line: 'gnt-node info n1' },
  { line: 'gnt-group info default', output: 'labels' },
  { line: 'gnt-network info lan' },
  { line: 'gnt-job info 2', output: 'labels' },
  { line: 'gnt-job info 999999' },
  { line: 'gnt-os diagnose', output: 'labels' },
  { line: 'gnt-os info noop' },
  { line: 'gnt-cluster getmaster', output: 'all' },
  { line: 'gnt-cluster version', output: 'labels' },
  { line: 'gnt-cluster list-tags', output: 'all' },
  { line: 'gnt-cluster search-tags env', output: 'all' },
  { line: 'gnt-cluster search-tags nosuch' },
  { line: 'gnt-cluster queue info', output: 'all' },
  { line: 'gnt-cluster watcher info', output: 'all' },
  { line: 'gnt-cluster master-ping' },
  { line: 'gnt-instance list-tags web2', output: 'all' },
  { line: 'gnt-node list-tags n1', output: 'all' },
  { line: 'gnt-node health', output: 'words' },
  { line: 'gnt-node list-storage', output: 'words' },
  {
    line: 'gnt-node list-storage -t file --no-headers --separator=| -o node,type,allocatable n1',
    output: 'all',
  },
  { line: 'gnt-node list-storage -t lvm-vg' },
  { line: 'gnt-node list-storage nosuch' },
  { line: 'gnt-node volumes', output: 'all' },
  { line: 'gnt-node volumes nosuch' },
  { line: 'gnt-node modify-storage --allocatable=yes n1 file /srv' },
  { line: 'gnt-node modify-storage n1 lvm-pv /dev/sda' },
  { line: 'gnt-node repair-storage n1 lvm-vg xenvg' },
  { line: 'gnt-node powercycle --yes n1' },
  { line: 'gnt-debug test-osparams --os-parameters-secret=pin=4711' },
  // These requests exceed the instance policy on purpose. Whether a smaller instance fits would depend on
  // this machine.
  ...['allocate new', 'multi-allocate new', 'node-evacuate web1'].map(
    (rest): Command => ({
      line: `gnt-debug allocator --dir out -I hail -t diskless -o noop --disks 16 -p 64 -m ${rest}`,
      output: 'json',
    }),
  ),
  { line: 'gnt-debug allocator -t file -o noop -m allocate web1' },
  { line: 'gnt-cluster queue --reason=audit -d info' },
  { line: 'gnt-instance --version', output: 'none' },
  { line: 'gnt-instance', output: 'none' },
  { line: 'gnt-instance --help', output: 'none' },
];

/** Commands that change the cluster, so they run one after the other. */
export const acts: readonly Command[] = [
  {
    line: 'gnt-instance add -t diskless -o noop --no-name-check --no-ip-check -n n1 --no-nics -B memory=64 app1',
  },
  ...['--forthcoming -n n1', '--commit'].map((how) => ({
    line: `gnt-instance add -t diskless -o noop --no-name-check --no-ip-check --no-nics ${how} app3`,
  })),
  { line: 'gnt-instance add -t diskless -o noop --no-name-check --no-ip-check -n n1 app1' },
  { line: 'gnt-instance add -t nosuch -o noop app2' },
  { line: 'gnt-instance add -o noop' },
  { line: 'gnt-instance remove app1' },
  { line: 'gnt-instance shutdown app1' },
  { line: 'gnt-instance modify -B memory=96 app1' },
  { line: 'gnt-instance modify app1' },
  { line: 'gnt-instance modify -m 192 web1' },
  bare('instance', 'name,oper_ram,forthcoming --reason=audit app3 web1'),
  { line: 'gnt-instance modify --disk loose:detach old' },
  { line: 'gnt-instance modify --disk loose:detach old' },
  { line: 'gnt-instance modify --os-parameters-private=root_pw=hunter2 app1' },
  { line: 'gnt-os modify --os-parameters-private=root_pw=hunter2 noop' },
  { line: 'gnt-instance startup nosuch' },
  { line: 'gnt-instance startup --submit app1' },
  { line: 'gnt-instance console --show-cmd nosuch' },
  { line: 'gnt-instance console web1', output: 'all' },
  { line: 'gnt-instance console --show-cmd web3' },
  { line: 'gnt-instance change-group web1' },
  { line: 'gnt-group evacuate spare' },
  { line: 'gnt-node power status n1', output: 'words' },
  { line: 'gnt-node power cycle -f n1' },
  { line: 'gnt-cluster verify-disks' },
  { line: 'gnt-instance add-tags app1 a b' },
  { line: 'gnt-instance list-tags app1', output: 'all' },
  { line: 'gnt-instance reboot --type=nosuch app1' },
  { line: 'gnt-instance remove -f app1' },
  { line: 'gnt-instance remove -f app1' },
  { line: 'gnt-node modify -D yes n1' },
  { line: 'gnt-node remove n1' },
  { line: 'gnt-group remove nosuch' },
  { line: 'gnt-cluster queue drain' },
  { line: 'gnt-instance startup web1' },
  { line: 'gnt-cluster queue undrain' },
  { line: 'gnt-job cancel 999999' },
  { line: 'gnt-job archive 999999' },
  { line: 'gnt-job watch 1' },
  { line: 'gnt-debug delay 0.01' },
  ...[
    'gnt-instance modify -B vcpus=2 --net 0:modify,ip=10.99.0.8 web3',
    'gnt-instance modify --disk add:size=8 old',
    'gnt-instance activate-disks old',
  ].map((line) => ({ line })),
  { line: 'gnt-cluster destroy' },
];

/**
 * Where Skein answers otherwise than Ganeti 3.0 on purpose. Each line: what `question | difference` looks like, and why.
 * A difference that is not here is an error, and so is a line here that fits none any more.
 */
export const differences: readonly (readonly [pattern: RegExp, why: string])[] = [
  // What there is not.
  [/ body\S*\.hvparams\.(xen-\w+|lxc|chroot): missing/, 'there are no such hypervisors'],
  [/ body\S*\.diskparams\.\S+: missing/, 'DRBD, LVM, Ceph and Gluster have no parameters here'],
  [/ body\.(enabled_data_collectors|data_collector_interval)\.\S+: missing/, 'nodes tell without collectors'],
  [/ body\.(compression_tools|gluster_storage_dir): /, 'nothing is compressed, and there is no Gluster'],
  [/^gnt-(cluster|group) info\b.* \| output\..*: missing/, 'the same for people'],

  // What is Skein's own.
  [/ body\.vcs_version: /, 'says whose software it is'],
  [/ body\.hvparams\.kvm\.(disk_discard|kernel_path|vhost_net): /, 'as from 3.1 on; guests boot from disk'],
  [/^GET \/2\/os \| body: "skein-busybox\+default" ours alone/, 'comes with Skein'],
  [/^GET \/2\/os \| body: "skein-debian\+default" ours alone/, 'comes with Skein'],
  [/^GET \/2\/query\/\w+\/fields \| body\.fields\.\S+: ours alone/, 'more to ask for'],
  [/ job\.summary: "(TAGS_SET|INSTANCE_RENAME|GROUP_RENAME)(\(\w+\))?" /, 'says of what'],

  // What is told otherwise.
  [
    /^GET \/2\/jobs \| body: |^(GET|PUT) \/2\/query\/job\b(?!.*qfilter).* \| body\.data/,
    'GET /2/os makes a job there',
  ],
  [/^(GET|PUT) \/2\/query\/export.* \| body\.data: 1 items, ours 0/, 'a node without exports has no line'],
  [/custom_nicparams\[\]\.(mode|link|vlan): missing/, 'inherited from the network, and follow it'],
  [/nics\[\]\[\]\.(ext_)?reservations: missing/, 'as a map in /2/networks'],
  [/^GET \/2\/jobs\/2 \| body\.ops\[\]\.\w+: missing/, 'what was not given is not kept'],
  [/^gnt-job info 2 \| output\./, 'the same for people'],

  // What is refused earlier, or with another status.
  [/^GET \/2\/jobs\/999999 \| /, 'a job that never was is not found'],
  [
    /^(GET|PUT|POST) \/2\/(query\/\w+|filters)\b.* \| status: "502", ours "40[04]"/,
    'the request is wrong, not the server',
  ],
  [/^GET \/2\/nosuch nobody \| status: "401", ours "404"/, 'what there is not needs no name'],
  [
    /"disk_template":"plain".* \| (status: "200", ours "400"|job: missing)/,
    'no LVM: it is known before there is a job',
  ],
  [/^PUT \/2\/instances\/web1\/modify \{\} \| /, 'nothing to change: the same'],
  [/\/web2\/modify \{"disk_template":"diskless"\} \| /, 'nothing is converted to that: the same'],
  [/"ndparams":\{"nosuch":1\}.* \| /, 'no such node parameter: the same'],
  [/"gateway":"10\.90\.0\.1".* \| /, 'a gateway outside of its network: the same'],
  [
    /"name":"new",.*"ip":"auto".* \| (status: "200", ours "400"|job: missing)/,
    'ip=auto without name_check: the same',
  ],

  // What jobs say otherwise.
  [/\/soon\/startup \| job\.opresult\[\]\.code: null/, 'every refusal has a code'],
  [/\/modify \{"pnode":"n1"\} \| job\.opresult\[\]: 0 items/, 'the node is told as any other change'],
  [/"hvparams":\{"nosuch":1\}.* \| job\.opresult/, 'all that is wrong has one class of error'],
  [/"enabled_hypervisors":\["kvm"\].* \| job\.opresult/, 'found before anything is changed'],
  [/"hypervisor":"kvm".* \| job\.opresult\[\]\.code/, 'as a disk template that is not enabled'],
  [/\/web1\/rename .* \| job\.opresult\[\]\.code: "resolver_error"/, 'looked up only if asked'],
  [
    /^PUT \/2\/nodes\/n1\/role "offline" \| job\.opresult\[\]\.code/,
    'there is no master that could not be offline',
  ],
  [/"mode":"replace_auto".* \| job\./, 'second copies are brought up to date by themselves'],
  [/^PUT \/2\/groups\/default\/rename \{"new_name":"default"\} \| job\./, 'it has that name: nothing to do'],

  // Commands.
  [/^gnt-\S+ .*\| exit: "1", ours "2"|^gnt-instance \| exit: "1", ours "2"/, 'wrong usage is always 2'],
  [/^gnt-(instance remove app1|cluster destroy) \| exit: "1", ours "13"/, 'nobody there to ask: declined'],
  [/^gnt-(node|job) info \w+ \| exit: "0", ours "1"/, 'what was named is not there'],
  [/^gnt-group evacuate spare \| exit: "1", ours "0"/, 'it is empty: nothing to do'],
  [/^gnt-group list .* \| output: /, 'tags as everywhere, not as Python has them'],
  [/^gnt-network info lan \| output\./, 'groups and instances on one line'],
  [/^gnt-cluster queue info \| output: /, 'says how many jobs there are, too'],
];

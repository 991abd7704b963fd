/**
 * The intentional differences between the answers of Skein and Ganeti 3.0. These are exact texts and not
 * patterns: each request in `asked` must show each difference in `differs`. The test fails for a difference
 * that is not listed here, and for a listed one that no longer occurs.
 */
export interface Difference {
  readonly why: string;
  readonly asked: readonly string[];
  readonly differs: readonly string[];
}

export const differences: readonly Difference[] = [
  {
    why: 'Skein has no such hypervisors, and shows Xen only where it is enabled',
    asked: ['GET /2/info', 'GET /2/info reader'],
    differs: [
      'body.hvparams.xen-pvm: missing',
      'body.hvparams.chroot: missing',
      'body.hvparams.xen-hvm: missing',
      'body.hvparams.lxc: missing',
    ],
  },
  {
    why: 'Skein has no DRBD, LVM, Ceph, Gluster or external storage, and so none of their parameters',
    asked: ['GET /2/info', 'GET /2/groups/default', 'GET /2/info reader'],
    differs: [
      'body.diskparams.drbd.c-delay-target: missing',
      'body.diskparams.drbd.c-fill-target: missing',
      'body.diskparams.drbd.c-max-rate: missing',
      'body.diskparams.drbd.c-min-rate: missing',
      'body.diskparams.drbd.c-plan-ahead: missing',
      'body.diskparams.drbd.data-stripes: missing',
      'body.diskparams.drbd.disk-barriers: missing',
      'body.diskparams.drbd.disk-custom: missing',
      'body.diskparams.drbd.dynamic-resync: missing',
      'body.diskparams.drbd.meta-barriers: missing',
      'body.diskparams.drbd.meta-stripes: missing',
      'body.diskparams.drbd.metavg: missing',
      'body.diskparams.drbd.net-custom: missing',
      'body.diskparams.drbd.protocol: missing',
      'body.diskparams.rbd.access: "kernelspace", ours "userspace"',
    ],
  },
  {
    why: 'Skein has no DRBD, LVM, Ceph, Gluster or external storage, and so none of their parameters',
    asked: ['GET /2/groups?bulk=1'],
    differs: [
      'body.default.diskparams.drbd.c-delay-target: missing',
      'body.default.diskparams.drbd.c-fill-target: missing',
      'body.default.diskparams.drbd.c-max-rate: missing',
      'body.default.diskparams.drbd.c-min-rate: missing',
      'body.default.diskparams.drbd.c-plan-ahead: missing',
      'body.default.diskparams.drbd.data-stripes: missing',
      'body.default.diskparams.drbd.disk-barriers: missing',
      'body.default.diskparams.drbd.disk-custom: missing',
      'body.default.diskparams.drbd.dynamic-resync: missing',
      'body.default.diskparams.drbd.meta-barriers: missing',
      'body.default.diskparams.drbd.meta-stripes: missing',
      'body.default.diskparams.drbd.metavg: missing',
      'body.default.diskparams.drbd.net-custom: missing',
      'body.default.diskparams.drbd.protocol: missing',
      'body.default.diskparams.drbd.resync-rate: missing',
      'body.default.diskparams.rbd.access: "kernelspace", ours "userspace"',
      'body.spare.diskparams.drbd.c-delay-target: missing',
      'body.spare.diskparams.drbd.c-fill-target: missing',
      'body.spare.diskparams.drbd.c-max-rate: missing',
      'body.spare.diskparams.drbd.c-min-rate: missing',
      'body.spare.diskparams.drbd.c-plan-ahead: missing',
      'body.spare.diskparams.drbd.data-stripes: missing',
      'body.spare.diskparams.drbd.disk-barriers: missing',
      'body.spare.diskparams.drbd.disk-custom: missing',
      'body.spare.diskparams.drbd.dynamic-resync: missing',
      'body.spare.diskparams.drbd.meta-barriers: missing',
      'body.spare.diskparams.drbd.meta-stripes: missing',
      'body.spare.diskparams.drbd.metavg: missing',
      'body.spare.diskparams.drbd.net-custom: missing',
      'body.spare.diskparams.drbd.protocol: missing',
      'body.spare.diskparams.drbd.resync-rate: missing',
      'body.spare.diskparams.rbd.access: "kernelspace", ours "userspace"',
    ],
  },
  {
    why: 'Skein has no DRBD, LVM, Ceph, Gluster or external storage, and so none of their parameters',
    asked: ['GET /2/groups/default'],
    differs: ['body.diskparams.drbd.resync-rate: missing'],
  },
  {
    why: 'Skein has no DRBD, LVM, Ceph, Gluster or external storage, and so none of their parameters',
    asked: ['gnt-cluster info'],
    differs: [
      'output."    c-delay-target: ": missing',
      'output."    c-fill-target: ": missing',
      'output."    c-max-rate: ": missing',
      'output."    c-min-rate: ": missing',
      'output."    c-plan-ahead: ": missing',
      'output."    data-stripes: ": missing',
      'output."    disk-barriers: ": missing',
      'output."    disk-custom: ": missing',
      'output."    dynamic-resync: ": missing',
      'output."    meta-barriers: ": missing',
      'output."    meta-stripes: ": missing',
      'output."    metavg: ": missing',
      'output."    net-custom: ": missing',
      'output."    protocol: ": missing',
    ],
  },
  {
    why: 'Skein has no DRBD, LVM, Ceph, Gluster or external storage, and so none of their parameters',
    asked: ['gnt-group info default'],
    differs: [
      'output."      c-delay-target: ": missing',
      'output."      c-fill-target: ": missing',
      'output."      c-max-rate: ": missing',
      'output."      c-min-rate: ": missing',
      'output."      c-plan-ahead: ": missing',
      'output."      data-stripes: ": missing',
      'output."      disk-barriers: ": missing',
      'output."      disk-custom: ": missing',
      'output."      dynamic-resync: ": missing',
      'output."      meta-barriers: ": missing',
      'output."      meta-stripes: ": missing',
      'output."      metavg: ": missing',
      'output."      net-custom: ": missing',
      'output."      protocol: ": missing',
    ],
  },
  {
    why: 'the reason trail has one more entry, which names the submitter',
    asked: ['GET /2/jobs/2'],
    differs: [
      'body.ops[].reason: 2 items, ours 3',
      'body.ops[].reason[][]: "gnt:opcode:network_add", ours "skein:file"',
      'body.ops[].reason[][]: "job=2;index=0", ours "writer"',
    ],
  },
  {
    why: 'the settings of data collectors are shown by skein cluster list-parameters',
    asked: ['gnt-cluster info'],
    differs: [
      'output."Data collectors: ": missing',
      'output."  cpu-avg-load: ": missing',
      'output."    active: ": missing',
      'output."    interval: ": missing',
      'output."  diskstats: ": missing',
      'output."  inst-status-xen: ": missing',
      'output."  lv: ": missing',
      'output."  xen-cpu-avg-load: ": missing',
    ],
  },
  {
    why: 'Skein has no compression tools and no Gluster',
    asked: ['GET /2/info', 'GET /2/info reader'],
    differs: [
      'body.gluster_storage_dir: "/var/run/ganeti/gluster", ours ""',
      'body.compression_tools: "gzip" missing',
      'body.compression_tools: "gzip-fast" missing',
      'body.compression_tools: "gzip-slow" missing',
    ],
  },
  {
    why: 'Skein has no compression tools and no Gluster',
    asked: ['gnt-cluster info'],
    differs: [
      'output."  gluster storage path: ": missing',
      'output."  compression tools: ": missing',
      'output."    - gzip": missing',
      'output."    - gzip-fast": missing',
      'output."    - gzip-slow": missing',
    ],
  },
  {
    why: 'these settings do not exist in Skein',
    asked: ['gnt-cluster info'],
    differs: [
      'output."  maximal number of jobs simultaneously tracked by the scheduler: ": missing',
      'output."  drbd usermode helper: ": missing',
      'output."  default instance allocator parameters: ": missing',
      'output."  OS search path: ": missing',
      'output."  ExtStorage Providers search path: ": missing',
      'output."  modify ssh setup: ": missing',
      'output."  ssh_key_type: ": missing',
      'output."  ssh_key_bits: ": missing',
    ],
  },
  {
    why: 'it names the software that answers',
    asked: ['GET /2/info', 'GET /2/info reader'],
    differs: ['body.vcs_version: "(ganeti) version N", ours "skein N"'],
  },
  {
    why: 'the defaults are those of Ganeti 3.1, and guests boot from disk',
    asked: ['GET /2/info', 'GET /2/info reader'],
    differs: [
      'body.hvparams.kvm.disk_discard: "default", ours "ignore"',
      'body.hvparams.kvm.kernel_path: "/boot/vmlinuz-3-kvmU", ours ""',
      'body.hvparams.kvm.vhost_net: false, ours true',
    ],
  },
  {
    why: 'these OS definitions come with Skein',
    asked: ['GET /2/os'],
    differs: ['body: "skein-busybox+default" ours alone', 'body: "skein-debian+default" ours alone'],
  },
  {
    why: 'GET /2/os makes a job only in Ganeti, and the first job of each cluster is another',
    asked: ['GET /2/jobs'],
    differs: ['body: 13 items, ours 12'],
  },
  {
    why: 'GET /2/os makes a job only in Ganeti, and the first job of each cluster is another',
    asked: ['GET /2/query/job?fields=id,summary', 'PUT /2/query/job {"fields":["id","summary"]}'],
    differs: [
      'body.data: 15 items, ours 14',
      'body.data[][][]: "CLUSTER_POST_INIT" missing',
      'body.data[][][]: "CLUSTER_SET_PARAMS" ours alone',
      'body.data[][][]: "OS_DIAGNOSE" missing',
      'body.data[][][]: "INSTANCE_QUERY_DATA" ours alone',
    ],
  },
  {
    why: 'a node without exports has no row',
    asked: ['GET /2/query/export?fields=node,export', 'PUT /2/query/export {"fields":["node","export"]}'],
    differs: ['body.data: 1 items, ours 0'],
  },
  {
    why: 'a NIC inherits these from its network, and follows it',
    asked: ['GET /2/instances?bulk=1'],
    differs: [
      'body.web1.custom_nicparams[].mode: missing',
      'body.web1.custom_nicparams[].link: missing',
      'body.web1.custom_nicparams[].vlan: missing',
    ],
  },
  {
    why: 'a NIC inherits these from its network, and follows it',
    asked: ['GET /2/instances/web1'],
    differs: [
      'body.custom_nicparams[].mode: missing',
      'body.custom_nicparams[].link: missing',
      'body.custom_nicparams[].vlan: missing',
    ],
  },
  {
    why: 'the map in /2/networks has them',
    asked: ['GET /2/instances/web1/info', 'GET /2/instances/web1/info?static=1'],
    differs: [
      'job.opresult[].web1.nics[][].reservations: missing',
      'job.opresult[].web1.nics[][].ext_reservations: missing',
    ],
  },
  {
    why: 'parameters that were not given are not stored',
    asked: ['GET /2/jobs/2'],
    differs: [
      'body.ops[].debug_level: missing',
      'body.ops[].priority: missing',
      'body.ops[].depends: missing',
      'body.ops[].comment: missing',
      'body.ops[].conflicts_check: missing',
    ],
  },
  {
    why: 'parameters that were not given are not stored',
    asked: ['gnt-job info 2'],
    differs: [
      'output."        comment: ": missing',
      'output."        conflicts_check: ": missing',
      'output."        debug_level: ": missing',
      'output."        depends: ": missing',
      'output."        priority: ": missing',
    ],
  },
  {
    why: 'an object that does not exist is an error, reported as one',
    asked: ['GET /2/jobs/999999'],
    differs: ['status: "200", ours "404"'],
  },
  {
    why: 'an object that does not exist is an error, reported as one',
    asked: ['gnt-node info nosuch', 'gnt-job info 999999'],
    differs: ['exit: "0", ours "1"'],
  },
  {
    why: 'an object that does not exist is an error, reported as one',
    asked: ['gnt-node info nosuch'],
    differs: ['output: "" missing'],
  },
  {
    why: 'an object that does not exist is an error, reported as one',
    asked: ['gnt-job info 999999'],
    differs: ['output: "- Job ID 999999 not found" missing'],
  },
  {
    why: 'an object that does not exist is an error, reported as one',
    asked: ['gnt-job cancel 999999'],
    differs: ['output: "Job 999999 not found in queue" missing'],
  },
  {
    why: 'the request is wrong, not the server',
    asked: ['GET /2/query/nosuch?fields=name'],
    differs: ['status: "502", ours "404"'],
  },
  {
    why: 'the request is wrong, not the server',
    asked: [
      'POST /2/filters {"action":"NOSUCH"}',
      'PUT /2/query/node {"fields":"name"}',
      'PUT /2/query/node {"fields":["name"],"qfilter":["nosuch","x"]}',
      'PUT /2/query/node {"fields":[5]}',
    ],
    differs: ['status: "502", ours "400"'],
  },
  {
    why: 'a path that does not exist is not found, whoever asks',
    asked: ['GET /2/nosuch nobody'],
    differs: ['status: "401", ours "404"'],
  },
  {
    why: 'the message has Skein’s own words',
    asked: ['POST /2/instances', 'POST /2/instances null'],
    differs: [
      'error.message: "Body contents", ours "Instance creation request version 0 is no longer supported"',
    ],
  },
  {
    why: 'the message has Skein’s own words',
    asked: ['POST /2/filters {"priority":"x"}'],
    differs: ['error.message: "&#x27;priority&#x27; parameter", ours "filter.set"'],
  },
  {
    why: 'the message has Skein’s own words',
    asked: ['POST /2/filters {"predicates":5}'],
    differs: ['error.message: "&#x27;predicates&#x27; parameter", ours "filter.set"'],
  },
  {
    why: 'a parameter that cannot be right is refused before a job is made',
    asked: [
      'PUT /2/instances/web1/modify {}',
      'PUT /2/instances/web2/modify {"disk_template":"diskless"}',
      'POST /2/groups {"group_name":"g","ndparams":{"nosuch":1}}',
      'POST /2/networks {"network_name":"gw","network":"10.89.0.0/24","gateway":"10.90.0.1"}',
      'POST /2/instances {"name":"new","nics":[{"ip":"auto"}]}',
    ],
    differs: ['status: "200", ours "400"'],
  },
  {
    why: 'every refusal has a code',
    asked: ['PUT /2/instances/soon/startup'],
    differs: ['job.opresult[].code: null, ours "wrong_state"'],
  },
  {
    why: 'every refusal has a code',
    asked: ['POST /2/instances {"name":"new3","disk_template":"gluster","disks":[{"size":64}]}'],
    differs: ['job.opresult[].code: null, ours "wrong_input"'],
  },
  {
    why: 'the node is reported like any other change',
    asked: ['PUT /2/instances/web3/modify {"pnode":"n1"}'],
    differs: ['job.opresult[]: 0 items, ours 1'],
  },
  {
    why: 'all wrong input has one class of error',
    asked: ['POST /2/instances {"name":"new6","hvparams":{"nosuch":1}}'],
    differs: [
      'job.opresult[].error: "TypeEnforcementError", ours "OpPrereqError"',
      'job.opresult[].code: null, ours "wrong_input"',
    ],
  },
  {
    why: 'it is found before anything is changed',
    asked: ['PUT /2/modify {"enabled_hypervisors":["kvm"]}'],
    differs: [
      'job.opresult[].error: "OpExecError", ours "OpPrereqError"',
      'job.opresult[].code: null, ours "wrong_state"',
    ],
  },
  {
    why: 'it is refused like a disk template that is not enabled',
    asked: ['POST /2/instances {"name":"new9","hypervisor":"kvm"}'],
    differs: ['job.opresult[].code: "wrong_state", ours "wrong_input"'],
  },
  {
    why: 'the name is looked up only on request',
    asked: ['PUT /2/instances/web1/rename {"new_name":"x"}'],
    differs: ['job.opresult[].code: "resolver_error", ours "wrong_state"'],
  },
  {
    why: 'there is no master that could not be offline',
    asked: ['PUT /2/nodes/n1/role "offline"'],
    differs: ['job.opresult[].code: "wrong_input", ours "wrong_state"'],
  },
  {
    why: 'second copies are brought up to date automatically',
    asked: ['POST /2/instances/web1/replace-disks {"mode":"replace_auto"}'],
    differs: [
      'job.status: "error", ours "success"',
      'job.opstatus: "error" missing',
      'job.opstatus: "success" ours alone',
      'job.opresult[]: an object, ours null',
    ],
  },
  {
    why: 'the group has that name already, so there is nothing to do',
    asked: ['PUT /2/groups/default/rename {"new_name":"default"}'],
    differs: [
      'job.status: "error", ours "success"',
      'job.opstatus: "error" missing',
      'job.opstatus: "success" ours alone',
      'job.opresult[]: an object, ours "default"',
    ],
  },
  {
    why: 'wrong usage always has exit status 2',
    asked: ['gnt-instance nosuch', 'gnt-instance', 'gnt-instance add -o noop', 'gnt-instance modify app1'],
    differs: ['exit: "1", ours "2"'],
  },
  {
    why: 'without a terminal a confirmation is declined',
    asked: ['gnt-instance remove app1', 'gnt-cluster destroy'],
    differs: ['exit: "1", ours "13"'],
  },
  {
    why: 'the group is empty, so there is nothing to do',
    asked: ['gnt-group evacuate spare'],
    differs: ['exit: "1", ours "0"', 'output: "All instances evacuated successfully." ours alone'],
  },
  {
    why: 'tags are printed as in every other list, not as a Python list',
    asked: [
      'gnt-group list --no-headers --separator=| -o name,alloc_policy,node_cnt,node_list,pinst_cnt,tags',
    ],
    differs: [
      'output: "default|preferred|1|n1|6|[\'here\']" missing',
      'output: "spare|last_resort|0||0|[]" missing',
      'output: "default|preferred|1|n1|6|here" ours alone',
      'output: "spare|last_resort|0||0|" ours alone',
    ],
  },
  {
    why: 'the health of a node is Skein’s own',
    asked: ['gnt-node info n1'],
    differs: ['output: "  health: healthy" ours alone'],
  },
  {
    why: 'memory stands for maxmem and minmem, and is reported as those',
    asked: ['gnt-instance modify -B memory=96 app1'],
    differs: [
      'output: " - be/memory -> 96" missing',
      'output: " - be/maxmem -> 96" ours alone',
      'output: " - be/minmem -> 96" ours alone',
    ],
  },
  {
    why: 'a private value is not shown as a Python object',
    asked: ['gnt-instance modify --os-parameters-private=root_pw=hunter2 app1'],
    differs: [
      'output: " - os_private/root_pw -> Private(?, descr=\'root_pw\')" missing',
      'output: " - os_private/root_pw -> <redacted>" ours alone',
    ],
  },
  {
    why: 'the job finds that there is no such instance, not the command',
    asked: ['gnt-instance startup nosuch'],
    differs: ['output: "Waiting for job N for nosuch ..." ours alone'],
  },
  {
    why: 'only the fields that were given are reported',
    asked: ['gnt-instance modify -B vcpus=2 --net 0:modify,ip=10.99.0.8 web3'],
    differs: [
      'output: " - nic.link/0 -> main" missing',
      'output: " - nic.mode/0 -> routed" missing',
      'output: " - nic.vlan/0 -> " missing',
    ],
  },
  {
    why: 'disk files are named by their UUID alone',
    asked: ['gnt-instance activate-disks old'],
    differs: [
      'output: "n1:disk/0:/srv/ganeti/file/old/UUID.file.disk0" missing',
      'output: "n1:disk/1:/srv/ganeti/file/old/UUID.file.disk1" missing',
      'output: "n1:disk/0:/srv/ganeti/file/old/UUID" ours alone',
      'output: "n1:disk/1:/srv/ganeti/file/old/UUID" ours alone',
    ],
  },
];

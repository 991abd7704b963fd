/**
 * Populates a real Ganeti, through one job, with an example of everything that a `config.data` can contain.
 */
import type { RealGaneti } from './real-ganeti.ts';

/** Private OS parameters. */
export const secrets = { root_pw: 'hunter2-of-db', token: 'hunter2-of-all' } as const;

const create = (instance_name: string, more: object): object => ({
  OP_ID: 'OP_INSTANCE_CREATE',
  instance_name,
  mode: 'create',
  pnode: 'n1',
  os_type: 'tuned',
  disk_template: 'diskless',
  disks: [],
  nics: [],
  no_install: true,
  start: false,
  ip_check: false,
  name_check: false,
  ...more,
});

const ops: readonly object[] = [
  {
    OP_ID: 'OP_CLUSTER_SET_PARAMS',
    enabled_hypervisors: ['fake', 'kvm'],
    hvparams: { kvm: { kernel_path: '', kvm_path: '/usr/bin/qemu-system-x86_64', disk_cache: 'none' } },
    os_hvp: { tuned: { kvm: { acpi: false } } },
    beparams: { maxmem: 96, minmem: 64 },
    osparams: { tuned: { mirror: 'deb.example.org' } },
    osparams_private_cluster: { tuned: { token: secrets.token } },
    ipolicy: { 'vcpu-ratio': 6 },
    mac_prefix: 'aa:00:07',
    uid_pool: [[4000, 4009]],
    hidden_os: [['add', 'old']],
  },
  { OP_ID: 'OP_TAGS_SET', kind: 'cluster', tags: ['env:test'] },
  { OP_ID: 'OP_TAGS_SET', kind: 'node', name: 'n1', tags: ['rack:a'] },
  { OP_ID: 'OP_NODE_SET_PARAMS', node_name: 'n1', ndparams: { spindle_count: 4 } },
  { OP_ID: 'OP_GROUP_RENAME', group_name: 'default', new_name: 'east' },
  {
    OP_ID: 'OP_GROUP_ADD',
    group_name: 'west',
    alloc_policy: 'last_resort',
    ndparams: { spindle_count: 2 },
    ipolicy: { 'disk-templates': ['file'], 'spindle-ratio': 8 },
  },
  { OP_ID: 'OP_TAGS_SET', kind: 'nodegroup', name: 'west', tags: ['far'] },
  {
    OP_ID: 'OP_NETWORK_ADD',
    network_name: 'lan',
    network: '10.88.0.0/26',
    gateway: '10.88.0.1',
    network6: '2001:db8::/64',
    gateway6: '2001:db8::1',
    mac_prefix: 'aa:00:08',
    add_reserved_ips: ['10.88.0.2', '10.88.0.40'],
    tags: ['dmz'],
  },
  { OP_ID: 'OP_NETWORK_ADD', network_name: 'spare', network: '10.89.0.0/29' },
  {
    OP_ID: 'OP_NETWORK_CONNECT',
    network_name: 'lan',
    group_name: 'east',
    network_mode: 'routed',
    network_link: '200',
  },
  create('db', {
    hypervisor: 'kvm',
    hvparams: { boot_order: 'network', vnc_bind_address: '127.0.0.1' },
    disk_template: 'file',
    disks: [{ size: 16 }, { size: 8, name: 'data', mode: 'ro' }],
    nics: [
      { ip: 'pool', network: 'lan', name: 'front' },
      { ip: '10.99.0.7', mac: '02:00:00:00:00:07', mode: 'routed', link: '100' },
    ],
    beparams: { maxmem: 256, vcpus: 2, always_failover: true },
    tags: ['service:db', 'gold'],
    osparams: { mirror: 'near.example.org' },
    osparams_private: { root_pw: secrets.root_pw },
  }),
  create('app', {
    disk_template: 'sharedfile',
    disks: [{ size: 4 }],
    nics: [{ ip: '10.88.0.9', network: 'lan' }],
  }),
  { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'app', offline: true },
  create('soon', { forthcoming: true, disk_template: 'file', disks: [{ size: 4 }] }),
];

const script = `
cp -r /usr/share/ganeti/os/noop /usr/share/ganeti/os/tuned
cd /usr/share/ganeti/os/tuned
echo 20 > ganeti_api_version
printf 'mirror a\\nroot_pw b\\ntoken c\\n' > parameters.list
ln -sf /bin/true verify
printf %s "$1" > /root/job.json
gnt-debug submit-job /root/job.json
gnt-filter add --priority=3 --action=REJECT '--predicates=[["opcode", ["=", "OP_ID", "OP_TEST_DELAY"]]]'
`;

/** @throws Error with Ganeti's output if that fails */
export async function furnish(real: RealGaneti): Promise<void> {
  const { code, stdout, stderr } = await real.run(['sh', '-ec', script, 'sh', JSON.stringify(ops)]);
  // Check the output too, because `gnt-debug submit-job` exits with 0 even if the job fails.
  if (code !== 0 || /has failed/.test(stdout + stderr)) throw new Error(`not furnished: ${stdout}${stderr}`);
}

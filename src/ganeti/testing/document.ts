/** Generates Ganeti configuration documents of any size for tests. */
import type { StateView } from '../../config/api.ts';
import { cluster_key } from '../../config/keys.ts';
import type { Present } from '../trial.ts';

const time = 1_700_000_000.25;
const item = { serial_no: 7, ctime: time, mtime: time + 60, tags: [] as string[] };
const pad = (value: number, length: number): string => String(value).padStart(length, '0');
export const uuidOf = (kind: string, at: number): string => `${kind}0000-0000-4000-8000-${pad(at, 12)}`;
export const nodeName = (at: number): string => `node${at + 1}.example.com`;
export const instanceName = (at: number): string => `vm${at + 1}.example.com`;
export const network_uuid = uuidOf('e0e0', 1);
export const group_uuid = uuidOf('a0a0', 1);

const templates = ['drbd', 'plain', 'sharedfile', 'file'] as const;

function diskOf(at: number, nodes: readonly string[]): Record<string, unknown> {
  const dev_type = templates[at % templates.length]!;
  const uuid = uuidOf('d0d0', at);
  const plain = { dev_type: 'plain', logical_id: ['xenvg', `lv${at}.disk0_data`], size: 10_241, nodes };
  const meta = { ...plain, logical_id: ['xenvg', `lv${at}.disk0_meta`], size: 128 };
  const places = {
    plain: { logical_id: ['xenvg', `lv${at}.disk0`] },
    drbd: { logical_id: [...nodes, 11_000 + at, 0, 0, 'secret'], children: [plain, meta] },
    file: { logical_id: ['loop', `/srv/ganeti/file-storage/vm${at}/${at}.file.disk0`] },
    sharedfile: { logical_id: ['loop', `/srv/ganeti/shared-file-storage/vm${at}/${at}.sharedfile.disk0`] },
  };
  const { tags: _, ...rest } = item;
  return {
    ...rest,
    uuid,
    dev_type,
    size: 10_241,
    mode: 'rw',
    iv_name: 'disk/0',
    nodes,
    params: {},
    ...places[dev_type],
  };
}

/**
 * Returns a document with `nodes` nodes and `instances` KVM instances. The instances cycle through the
 * templates drbd, plain, sharedfile and file.
 */
// biome-ignore lint/suspicious/noExplicitAny: tests break it wherever they like
export function ganetiDocument(nodes: number, instances: number): any {
  const byUuid = (kind: string, count: number, make: (at: number) => object): Record<string, object> =>
    Object.fromEntries(
      Array.from({ length: count }, (_, at) => {
        const uuid = uuidOf(kind, at);
        return [uuid, { ...item, uuid, ...make(at) }];
      }),
    );
  const nodeOf = (at: number): string => uuidOf('b0b0', at % nodes);
  // Builds the bits that mark which addresses of a /16 the instances use. They follow the gateway's address.
  const bits = (from: number, to: number): string =>
    '0'.repeat(from) + '1'.repeat(to - from) + '0'.repeat(65_536 - to);
  return {
    version: 3_000_000,
    serial_no: 99,
    ctime: time,
    mtime: time,
    cluster: {
      ...item,
      uuid: uuidOf('c0c0', 1),
      tags: ['prod'],
      cluster_name: 'ganeti.example.com',
      master_ip: '192.0.2.10',
      master_netdev: 'eth0',
      mac_prefix: 'aa:00:07',
      enabled_hypervisors: ['kvm'],
      enabled_disk_templates: ['drbd', 'plain', 'sharedfile', 'file'],
      hvparams: {
        kvm: { kernel_path: '/boot/vmlinuz-3-kvmU', disk_cache: 'none', soundhw: 'ac97', acpi: true },
      },
      os_hvp: { 'debootstrap+default': { kvm: { kernel_path: '' }, 'xen-pvm': { root_path: '/dev/xvda1' } } },
      beparams: { default: { maxmem: 1024, minmem: 512, vcpus: 2, auto_balance: true } },
      nicparams: { default: { mode: 'bridged', link: 'br-lan', vlan: '' } },
      ndparams: { spindle_count: 1, ssh_port: 22, oob_program: '/usr/local/sbin/oob' },
      diskparams: { drbd: { 'resync-rate': 61_440 } },
      ipolicy: {
        'disk-templates': ['drbd', 'plain', 'sharedfile', 'file'],
        'vcpu-ratio': 8,
        'spindle-ratio': 32,
      },
      osparams: { 'debootstrap+default': { mirror: 'http://deb.debian.org' } },
      osparams_private_cluster: {},
      candidate_pool_size: 10,
      max_running_jobs: 20,
      uid_pool: [[4000, 4019]],
      hidden_os: ['noop'],
      blacklisted_os: [],
    },
    nodegroups: {
      [group_uuid]: {
        ...item,
        uuid: group_uuid,
        serial_no: 125,
        name: 'default',
        alloc_policy: 'preferred',
        ndparams: {},
        diskparams: {},
        ipolicy: { 'disk-templates': ['drbd'], 'vcpu-ratio': 6 },
        networks: { [network_uuid]: { mode: 'bridged', link: 'br7' } },
      },
    },
    nodes: byUuid('b0b0', nodes, (at) => ({
      name: nodeName(at),
      primary_ip: `192.0.${2 + Math.floor(at / 200)}.${20 + (at % 200)}`,
      secondary_ip: `198.51.${100 + Math.floor(at / 200)}.${20 + (at % 200)}`,
      group: group_uuid,
      master_candidate: at < 10,
      offline: false,
      drained: false,
      master_capable: true,
      vm_capable: true,
      ndparams: {},
      tags: [`rack:r${at % 4}`],
    })),
    instances: byUuid('f0f0', instances, (at) => ({
      name: instanceName(at),
      primary_node: nodeOf(at),
      os: 'debootstrap+default',
      hypervisor: 'kvm',
      hvparams: at % 10 === 0 ? { usb_devices: '046d:c534', boot_order: 'disk' } : {},
      beparams: { maxmem: 2048, minmem: 2048 },
      osparams: {},
      osparams_private: {},
      admin_state: at % 7 === 3 ? 'down' : 'up',
      admin_state_source: 'admin',
      disks: [uuidOf('d0d0', at)],
      disks_active: true,
      nics: [
        {
          uuid: uuidOf('9090', at),
          mac: `aa:00:07:${[at >> 16, at >> 8, at].map((byte) => (byte & 255).toString(16).padStart(2, '0')).join(':')}`,
          ip: `10.20.${(at + 2) >> 8}.${(at + 2) & 255}`,
          network: network_uuid,
          nicparams: {},
        },
      ],
      tags: ['web'],
    })),
    disks: Object.fromEntries(
      Array.from({ length: instances }, (_, at) => [
        uuidOf('d0d0', at),
        diskOf(at, [nodeOf(at), nodeOf(at + 1)]),
      ]),
    ),
    networks: {
      [network_uuid]: {
        ...item,
        uuid: network_uuid,
        name: 'lan',
        network: '10.20.0.0/16',
        gateway: '10.20.0.1',
        reservations: bits(2, 2 + instances),
        ext_reservations: `11${'0'.repeat(65_536 - 12)}${'1'.repeat(10)}`,
      },
    },
    filters: {},
  };
}

/** Returns the configuration in the form in which an agent answers `config.get`. */
export const presentIn = (state: StateView): Present => ({
  cluster: state.get('cluster', cluster_key)!,
  groups: state.list('groups'),
  nodes: state.list('nodes'),
  instances: state.list('instances'),
  disks: state.list('disks'),
  networks: state.list('networks'),
  filters: state.list('filters'),
});

/**
 * The test plan: what CI knows about each test file outside of the quick suite (docs/internals/testing.md).
 * `npm run check` refuses a file without a row, and `npm test -- SUITE FILE` prints the seconds for a new
 * one.
 */

export interface CondaProgram {
  readonly program: string;
  /** The program's package specification for micromamba. */
  readonly spec: string;
}

export interface Need {
  /** Debian packages besides those of scripts/debian-packages.txt. */
  readonly packages: readonly string[];
  /** A program that Debian lacks, from conda-forge. */
  readonly conda?: CondaProgram;
  /** The time to install them on a new machine, and to fill the caches that the tests share. */
  readonly seconds: number;
}

export const needs = {
  ansible: { packages: ['ansible-core'], seconds: 10 },
  apt: { packages: ['apt-utils', 'gnupg', 'libfaketime'], seconds: 5 },
  bindfs: { packages: ['bindfs'], seconds: 5 },
  bmc: { packages: ['fence-agents', 'ipmitool', 'openipmi'], seconds: 20 },
  ceph: { packages: ['ceph-mon', 'ceph-mgr', 'ceph-osd', 'ceph-common'], seconds: 50 },
  chromium: { packages: ['chromium'], seconds: 40 },
  containers: { packages: ['mmdebstrap', 'systemd-container', 'openssh-client'], seconds: 15 },
  curl: { packages: ['curl', 'jq'], seconds: 5 },
  slapd: { packages: ['slapd'], seconds: 10 },
  dhcp: { packages: ['isc-dhcp-client', 'bind9-dnsutils', 'python3'], seconds: 10 },
  directories: {
    packages: ['389-ds-base', 'samba', 'samba-ad-provision', 'samba-dsdb-modules', 'samba-vfs-modules'],
    seconds: 45,
  },
  drbd: { packages: ['drbd-utils'], seconds: 5 },
  fuse: { packages: ['gcc', 'libc6-dev', 'libfuse3-dev'], seconds: 15 },
  gcc: { packages: ['gcc', 'binutils'], seconds: 15 },
  gluster: { packages: ['glusterfs-server'], seconds: 20 },
  guestfs: { packages: ['guestfish', 'libguestfs-xfs', 'ntfs-3g'], seconds: 45 },
  htools: { packages: ['ganeti-htools', 'python3-ganeti-rapi'], seconds: 10 },
  /** The tests unpack Debian's generic kernel. */
  kernel: { packages: ['kmod', 'systemd'], seconds: 30 },
  /** These have no system services. The tests start their own libvirtd. */
  libvirt: { packages: ['libvirt-daemon', 'libvirt-daemon-driver-qemu', 'libvirt-clients'], seconds: 10 },
  pebble: { packages: ['pebble', 'curl'], seconds: 5 },
  postgresql: { packages: ['postgresql-client', 'debian-archive-keyring'], seconds: 60 },
  prometheus: { packages: ['prometheus', 'curl'], seconds: 15 },
  /** Debian 13's QEMU is unpacked into a cache. */
  qemu10: { packages: ['debian-archive-keyring'], seconds: 20 },
  receivers: {
    packages: ['prometheus-alertmanager'],
    conda: { program: 'ntfy', spec: 'ntfy=2.21.0' },
    seconds: 20,
  },
  s3: { packages: ['rclone', 'curl'], conda: { program: 'minio', spec: 'minio-server' }, seconds: 15 },
  smtp: { packages: ['python3-aiosmtpd'], seconds: 5 },
  socat: { packages: ['socat'], seconds: 5 },
  sshd: { packages: ['openssh-server'], seconds: 5 },
  tofu: { packages: [], conda: { program: 'tofu', spec: 'opentofu=1.11.5' }, seconds: 15 },
  uefi: { packages: ['ovmf', 'swtpm', 'swtpm-tools'], seconds: 10 },
  uml: { packages: ['user-mode-linux', 'lvm2', 'thin-provisioning-tools', 'socat', 'kmod'], seconds: 25 },
  xfs: { packages: ['xfsprogs'], seconds: 5 },
} as const satisfies Record<string, Need>;

/**
 * The paths of each subject, as glob patterns. A pattern that matches a directory covers everything in it.
 */
export const subjects = {
  acme: ['{src,cli}/**/*acme*', 'src/node/services/rapi/tls'],
  alerts: ['src/node/services/alerts', 'src/drivers/notify', 'cli/commands/alert'],
  api: ['cli/remote', 'src/drivers/sign-on', 'src/node/*/{api,rapi,access,query,sign-on}'],
  backups: ['{src,cli}/**/*backup*', 'src/ops/opcodes/schedule'],
  browsing: [
    '{src,cli}/**/backup-files*',
    'src/node/local/backups/file-methods.ts',
    'cli/commands/backups/{download,output-file}.ts',
    'src/node/services/rapi/routes/data/backup-file.ts',
  ],
  burnin: ['{src,cli}/**/*burnin*'],
  burnin_guest: ['cli/burnin/guest', 'scripts/burnin-guest.ts'],
  capture: ['src/**/*capture*', 'src/drivers/nbd', 'src/drivers/storage/copy-source.ts'],
  commands: ['cli/{commands,options,output,runtime,subjects}', 'docs/guide/tutorial.md'],
  consensus: [
    'src/consensus',
    'src/config/ha',
    'src/{keeper,mesh,runtime}',
    'src/node/start',
    'src/node/*/{lease,ha,leader,store}',
  ],
  demo: ['scripts/{demo,start.ts,packages.ts}', 'cli/lab', 'src/drivers/process/{confinement,privileges}.ts'],
  disks: ['src/ops/opcodes/disk', 'src/drivers/storage/*.ts', 'src/node/local/disks'],
  drbd: ['src/**/*drbd*'],
  exports: ['{src,cli}/**/*export*', 'src/drivers/{export,transfer}', 'cli/{ovf,import}'],
  ext: ['src/drivers/storage/{ext,blockdev}'],
  file: ['src/drivers/storage/file', 'src/drivers/health'],
  ganeti: ['src/ganeti', 'cli/ganeti', 'cli/commands/ganeti'],
  gluster: ['src/drivers/storage/{gluster,uri}'],
  guides: ['README.md', 'docs/guide'],
  health: ['src/node/*/{probes,health}'],
  hooks: ['src/**/hooks*', 'src/drivers/commands'],
  images: ['{src,cli}/**/*image*', 'cli/commands/instance/launch/**', 'src/**/boot-report.ts'],
  instances: ['src/ops/opcodes/instance', 'src/node/local/guests'],
  jobs: ['src/ops/engine', 'src/node/*/steps'],
  keeper: ['src/keeper'],
  kvm: ['src/drivers/hypervisor/kvm'],
  lvm: ['src/drivers/storage/lvm'],
  membership: ['src/node/cluster/{membership,voters,recovery}', 'src/ops/opcodes/{cluster,node}'],
  memory: ['src/node/local/memory', 'src/drivers/hypervisor/kvm/resources'],
  mirror: [
    'scripts/build-native.mjs',
    'src/drivers/mirror',
    'src/gate',
    'src/node/local/mirror',
    'src/ops/opcodes/disk/*replace*',
  ],
  monitoring: ['src/node/services/monitor', 'monitoring'],
  moves: ['src/ops/opcodes/move', 'src/ops/maintenance'],
  networks: [
    'src/drivers/{network,master-ip}',
    'src/ops/opcodes/network',
    'src/node/local/networks',
    'src/config/firewall',
  ],
  os: ['src/drivers/os'],
  packaging: ['scripts/{package,build.mjs,skeind.service}', 'bin', 'package{,-lock}.json'],
  placement: ['src/placement', 'cli/htools'],
  power: ['src/drivers/power', 'src/node/cluster/shutdown', 'src/config/**/*shutdown*'],
  rbd: ['src/drivers/storage/rbd'],
  remote: ['cli/remote', 'docs/guide/ansible.md'],
  runbooks: ['docs/runbooks'],
  simulator: ['sim'],
  sites: ['{src,cli,ui}/**/{site,sites,site-link}'],
  snapshots: ['{cli,src/node,src/ops,src/drivers}/**/*snapshot*'],
  /** The mutation tests (sim/mutants) quote lines from all over the source. */
  source: ['src', 'sim/mutants'],
  terraform: ['terraform', 'scripts/build-provider.mjs'],
  ui: ['ui', 'scripts/manual'],
  upgrades: [
    'src/config/{levels.ts,commands.ts,tables.ts,store,*/apply-*,*/commands.ts,*/tables.ts}',
    'src/keeper',
    'bin/skeind',
  ],
  xen: ['src/drivers/hypervisor/xen'],
} as const satisfies Record<string, readonly string[]>;

export type NeedName = keyof typeof needs;

export interface Row {
  /** Its duration on two cores. It is an estimate unless the row has `cpu_seconds`. */
  readonly seconds: number;
  /**
   * The CPU time of all its processes. Only `npm run test:plan -- --update-plan` writes it, together with
   * `seconds`.
   */
  readonly cpu_seconds?: number;
  /**
   * A change to one of these subjects selects the file. So does a change to the file itself or to its support
   * files.
   */
  readonly covers: readonly (keyof typeof subjects)[];
  readonly needs?: readonly NeedName[];
  /** The file always runs alone, because it asserts a speed or keeps both cores busy. */
  readonly alone?: true;
  /** The file runs alone, except in a full run, where a light file may run beside it. */
  readonly heavy?: true;
  /**
   * The file's amount of work depends on the change. `seconds` is the maximum, and no measurement replaces
   * it.
   */
  readonly varies?: true;
  /** Every run of CI includes it. */
  readonly fixed?: true;
  /** If set, only a full run includes the file. The value gives the reason. */
  readonly release_only?: string;
}

export interface TestFile extends Row {
  readonly path: string;
}

/** The estimated CPU load of a group of files. A file belongs to the group if it meets all the conditions. */
export interface EstimatedLoad {
  readonly cores: number;
  readonly files?: string;
  readonly need?: NeedName;
  readonly heavy?: true;
}

/**
 * The cores that a file without `cpu_seconds` is assumed to use. None of these is measured. The first match
 * counts.
 */
export const estimated_loads: readonly EstimatedLoad[] = [
  // Whole systems, which are emulated or run in containers.
  { cores: 1.3, need: 'kernel' },
  { cores: 1.3, need: 'containers' },
  { cores: 1.3, files: 'test/hosts/firmware.test.ts' },
  { cores: 1.2, need: 'ceph' },
  // One host of User-Mode Linux, which is bound to one CPU. Files with several run alone.
  { cores: 0.95, need: 'uml' },
  { cores: 1, need: 'chromium' },
  { cores: 1.2, files: 'test/walk/**' },
  // Heavy files get the upper end of the range of the following groups.
  { cores: 1, heavy: true },
  { cores: 0.85, files: 'test/hosts/sites/**' },
  { cores: 0.5, files: 'test/hosts/mistakes/**' },
  { cores: 0.75, files: 'test/{hosts,terraform}/**' },
  { cores: 0.65, files: 'test/cluster/**' },
  // Unit tests, simulators, the htools and packages.
  { cores: 1 },
];

const too_long = 'it takes longer than a share';

// biome-ignore format: a table with one line for each file
export const plan: Readonly<Record<string, Row>> = {
  // The fixed part: first the unit tests that are too slow for the quick suite, and then real agents.
  'sim/scenarios/scenarios.test.ts': { seconds: 200, covers: [], fixed: true },
  'src/ops/engine/resume.test.ts': { seconds: 70, covers: [], fixed: true },
  'src/drivers/os/skein-busybox.test.ts': { seconds: 55, covers: [], fixed: true },
  'src/node/services/access/members/every-opcode.test.ts': { seconds: 30, covers: [], fixed: true },
  'src/consensus/core/relay.test.ts': { seconds: 25, covers: [], fixed: true },
  'src/drivers/storage/ext/external-storage.test.ts': { seconds: 25, covers: [], fixed: true },
  'src/gate/main.test.ts': { seconds: 25, covers: [], fixed: true },
  'src/keeper/keeper.test.ts': { seconds: 25, covers: [], fixed: true },
  'src/consensus/log/segment-damage.test.ts': { seconds: 15, covers: [], fixed: true },
  'src/drivers/backup-store/store-driver.test.ts': { seconds: 15, covers: [], fixed: true },
  'src/drivers/hypervisor/kvm/capture/disk-capture.test.ts': { seconds: 15, covers: [], fixed: true },
  'src/drivers/hypervisor/kvm/kvm-bridged.test.ts': { seconds: 15, covers: [], fixed: true },
  'src/drivers/network/openvswitch.test.ts': { seconds: 15, covers: [], fixed: true },
  'src/drivers/network/routed.test.ts': { seconds: 15, covers: [], fixed: true },
  'src/gate/gate-qemu.test.ts': { seconds: 15, covers: [], fixed: true },
  'src/ops/planning/placement-shortcuts.test.ts': { seconds: 15, covers: [], fixed: true },
  'cli/noise.test.ts': { seconds: 10, covers: [], fixed: true },
  'src/consensus/replica/storage-fault.test.ts': { seconds: 10, covers: [], fixed: true },
  'src/consensus/testing/cluster.test.ts': { seconds: 10, covers: [], fixed: true },
  'src/drivers/backup-store/chain-checksums.test.ts': { seconds: 10, covers: [], fixed: true },
  'src/drivers/backup-store/encoding/encoded-store.test.ts': { seconds: 10, covers: [], fixed: true },
  'src/drivers/hypervisor/kvm/capture/change-carrier.test.ts': { seconds: 10, covers: [], fixed: true },
  'src/drivers/hypervisor/kvm/hardware/parameter-effects.test.ts': { seconds: 10, covers: [], fixed: true },
  'src/drivers/hypervisor/kvm/run-states.test.ts': { seconds: 10, covers: [], fixed: true },
  'src/drivers/hypervisor/kvm/migration/migration.test.ts': { seconds: 10, covers: [], fixed: true },
  'src/mesh/libp2p-faults.test.ts': { seconds: 10, covers: [], fixed: true },
  'src/placement/balance/search-balance.test.ts': { seconds: 10, covers: [], fixed: true },
  'test/walk/files.test.ts': { seconds: 165, covers: [], fixed: true },
  'test/cluster/guests.test.ts': { seconds: 185, covers: [], fixed: true },
  'test/cluster/failover.test.ts': { seconds: 200, covers: [], fixed: true },
  'test/cluster/upgrade-from-release.test.ts': { seconds: 105, cpu_seconds: 76, covers: [], fixed: true },
  'test/cluster/mirror-lost-caches-short.test.ts': { seconds: 50, covers: [], needs: ['fuse', 'qemu10'], fixed: true },
  'test/volatile-disk/fua.test.ts': { seconds: 20, covers: [], needs: ['fuse', 'qemu10'], fixed: true },
  'test/simulator/swarm.test.ts': { seconds: 75, covers: [], alone: true, fixed: true },

  // The other walks.
  'test/walk/busy-outage.test.ts': { seconds: 90, covers: ['jobs'], alone: true },
  'test/walk/paired.test.ts': { seconds: 160, covers: ['sites'], heavy: true },
  'test/walk/plain.test.ts': { seconds: 160, covers: ['lvm'], needs: ['uml'], alone: true },
  'test/walk/drbd.test.ts': { seconds: 240, covers: ['drbd'], needs: ['uml', 'drbd'], alone: true },
  'test/walk/rbd.test.ts': { seconds: 150, covers: ['rbd'], needs: ['ceph'], heavy: true },
  'test/walk/mirror.test.ts': { seconds: 140, covers: ['mirror'], needs: ['qemu10'], heavy: true },
  'test/walk/qemu10.test.ts': { seconds: 120, covers: ['capture'], needs: ['qemu10'], heavy: true },

  // Simulators.
  'test/simulator/big-cluster.test.ts': { seconds: 180, covers: ['consensus'] },
  'sim/cluster/acts.test.ts': { seconds: 15, covers: ['simulator'] },
  'sim/cluster/runs/partial-failures.test.ts': { seconds: 60, covers: ['simulator'] },
  'sim/cluster/runs/run-shutdowns.test.ts': { seconds: 20, covers: ['power', 'simulator'] },
  'sim/cluster/runs/balance-by-load.test.ts': { seconds: 75, covers: ['placement', 'simulator'] },
  'sim/cluster/runs/clocks.test.ts': { seconds: 20, covers: ['simulator'] },
  'sim/cluster/cluster.test.ts': { seconds: 47, covers: ['consensus', 'simulator'] },
  'sim/cluster/host/drbd/drbd.test.ts': { seconds: 2, covers: ['simulator'] },
  'sim/cluster/host/sim-disk.test.ts': { seconds: 2, covers: ['simulator'] },
  'sim/cluster/host/storage.test.ts': { seconds: 2, covers: ['simulator'] },
  'sim/cluster/host/stores.test.ts': { seconds: 2, covers: ['simulator'] },
  'sim/cluster/runs/large-failures.test.ts': { seconds: 20, covers: ['consensus', 'jobs', 'simulator'] },
  'sim/cluster/runs/disk-moves.test.ts': { seconds: 120, covers: ['disks', 'simulator'] },
  'sim/cluster/runs/left-behind.test.ts': { seconds: 10, covers: ['disks', 'simulator'] },
  'sim/cluster/oracles/late.test.ts': { seconds: 3, covers: ['simulator'] },
  'sim/cluster/oracles/repair.test.ts': { seconds: 10, covers: ['jobs', 'simulator'] },
  'sim/cluster/quotas/quotas.test.ts': { seconds: 10, covers: ['jobs', 'simulator'] },
  'sim/cluster/recipes/table.test.ts': { seconds: 25, covers: ['jobs', 'simulator'] },
  'sim/cluster/sites/sites.test.ts': { seconds: 60, covers: ['sites', 'simulator'] },
  'sim/cluster/oracles/oracles.test.ts': { seconds: 2, covers: ['simulator'] },
  'sim/cluster/runs/pool-failover.test.ts': { seconds: 8, covers: ['disks', 'simulator'] },
  'sim/cluster/runs/protection.test.ts': { seconds: 13, covers: ['consensus', 'simulator'] },
  'sim/cluster/runs/queue-methods.test.ts': { seconds: 6, covers: ['jobs', 'simulator'] },
  'sim/cluster/runs/refused-requests.test.ts': { seconds: 7, covers: ['jobs', 'simulator'] },
  'sim/cluster/runs/repair-first.test.ts': { seconds: 18, covers: ['consensus', 'jobs', 'simulator'] },
  'sim/cluster/workload/registers.test.ts': { seconds: 15, covers: ['consensus', 'simulator'] },
  'sim/cluster/runs/unfinished-power.test.ts': { seconds: 9, covers: ['consensus', 'jobs', 'simulator'] },
  'sim/explore/explore.test.ts': { seconds: 7, covers: ['consensus', 'simulator'] },
  'sim/explore/mutants.test.ts': { seconds: 7, covers: ['consensus', 'simulator'] },
  'sim/history/check.test.ts': { seconds: 5, covers: ['simulator'] },
  'sim/history/jsonl.test.ts': { seconds: 5, covers: ['simulator'] },
  'sim/kit/kit.test.ts': { seconds: 5, covers: ['simulator'] },
  'sim/lease/decide.test.ts': { seconds: 2, covers: ['consensus', 'simulator'] },
  'sim/lease/lease-sim.test.ts': { seconds: 30, covers: ['consensus', 'simulator'] },
  'sim/mutants/mutants.test.ts': { seconds: 29, covers: ['source'] },
  'sim/raft/alter.test.ts': { seconds: 2, covers: ['consensus', 'simulator'] },
  'sim/raft/clock.test.ts': { seconds: 2, covers: ['consensus', 'simulator'] },
  'sim/raft/command-line.test.ts': { seconds: 7, covers: ['simulator'] },
  'sim/raft/rot.test.ts': { seconds: 2, covers: ['consensus', 'simulator'] },
  'sim/raft/seek-flood.test.ts': { seconds: 3, covers: ['consensus', 'simulator'] },
  'sim/raft/swarm.test.ts': { seconds: 10, covers: ['consensus', 'simulator'] },
  'sim/raft/tally.test.ts': { seconds: 5, covers: ['simulator'] },
  'sim/run-swarm.test.ts': { seconds: 30, covers: ['simulator'] },
  'sim/shrink/shrink.test.ts': { seconds: 15, covers: ['simulator'] },
  'sim/swarm/state.test.ts': { seconds: 5, covers: ['simulator'] },
  'sim/xen/xen-sim.test.ts': { seconds: 5, covers: ['xen', 'simulator'] },

  // Comparisons with other implementations.
  'test/conformance/arithmetic.test.ts': { seconds: 5, covers: ['consensus'] },
  'test/conformance/ganeti-config.test.ts': { seconds: 5, covers: ['ganeti'] },
  'test/conformance/htools-hail.test.ts': { seconds: 45, covers: ['placement'], needs: ['htools'] },
  'test/conformance/htools-hbal.test.ts': { seconds: 25, covers: ['placement'], needs: ['htools'], varies: true },
  'test/conformance/htools-hroller.test.ts': { seconds: 15, covers: ['placement'], needs: ['htools'] },
  'test/conformance/htools-hspace.test.ts': { seconds: 315, covers: ['placement'], needs: ['htools'], varies: true },
  'test/conformance/htools-shelltests.test.ts': { seconds: 5, covers: ['placement'], needs: ['htools'] },
  'test/conformance/rapi-client.test.ts': { seconds: 30, covers: ['api'], needs: ['htools'] },
  'test/cluster/full-disk.test.ts': { seconds: 120, cpu_seconds: 47, covers: ['consensus'] },
  'test/cluster/ganeti.test.ts': { seconds: 294, cpu_seconds: 232, covers: ['ganeti'] },
  'test/cluster/ganeti-move.test.ts': { seconds: 90, covers: ['ganeti'] },
  'test/cluster/moving-in.test.ts': { seconds: 90, covers: ['ganeti'] },

  // Packages.
  'test/package/client.test.ts': { seconds: 15, covers: ['packaging', 'remote'] },
  'test/package/npm.test.ts': { seconds: 180, covers: ['packaging'], heavy: true },
  'test/package/repository.test.ts': { seconds: 60, covers: ['packaging'], needs: ['apt'] },
  'test/hosts/package.test.ts': { seconds: 350, covers: ['packaging'], needs: ['apt', 'containers'], heavy: true },
  'test/hosts/acceptance/acceptance.test.ts': { seconds: 1590, covers: ['mirror', 'packaging'], needs: ['apt', 'containers', 'postgresql'], heavy: true, release_only: too_long },
  'test/hosts/life-cycle.test.ts': { seconds: 540, covers: ['packaging', 'upgrades'], needs: ['apt', 'containers'], alone: true, release_only: too_long },

  // Real agents.
  'test/cluster/bad-input-api.test.ts': { seconds: 40, covers: ['api'] },
  'test/cluster/bad-input-commands.test.ts': { seconds: 90, covers: ['commands'] },
  'test/cluster/bad-input-hosts.test.ts': { seconds: 90, covers: ['consensus'] },
  'test/cluster/bad-input-membership.test.ts': { seconds: 90, covers: ['membership'] },
  'test/cluster/between-clusters.test.ts': { seconds: 90, covers: ['exports'] },
  'test/cluster/cluster-destroy.test.ts': { seconds: 40, covers: ['membership'] },
  'test/cluster/refused-settings.test.ts': { seconds: 30, covers: ['api'] },
  'test/cluster/console.test.ts': { seconds: 40, covers: ['api'] },
  'test/cluster/conversion.test.ts': { seconds: 90, covers: ['disks', 'file'] },
  'test/cluster/cores.test.ts': { seconds: 25, covers: ['kvm'] },
  'test/cluster/shutdown.test.ts': { seconds: 180, cpu_seconds: 103, covers: ['power'] },
  'test/cluster/demo.test.ts': { seconds: 80, covers: ['demo'] },
  'test/cluster/drain.test.ts': { seconds: 128, cpu_seconds: 109, covers: ['moves'] },
  'test/cluster/freeze.test.ts': { seconds: 80, covers: ['consensus'] },
  'test/cluster/helper-install.test.ts': { seconds: 90, covers: ['os'] },
  'test/cluster/hooks.test.ts': { seconds: 21, cpu_seconds: 16, covers: ['hooks'] },
  'test/cluster/hotplug.test.ts': { seconds: 70, covers: ['kvm'] },
  'test/cluster/instances.test.ts': { seconds: 90, covers: ['instances', 'file'] },
  'test/cluster/jobs-leader-death.test.ts': { seconds: 300, covers: ['jobs'] },
  'test/cluster/jobs-queue.test.ts': { seconds: 90, covers: ['jobs'] },
  'test/cluster/kill.test.ts': { seconds: 90, covers: ['consensus'] },
  'test/cluster/leave-leader-death.test.ts': { seconds: 150, covers: ['membership'] },
  'test/cluster/link.test.ts': { seconds: 70, covers: ['consensus'] },
  'test/cluster/load.test.ts': { seconds: 40, covers: ['api', 'jobs'] },
  'test/cluster/maintenance.test.ts': { seconds: 150, covers: ['moves'] },
  'test/cluster/master-ip.test.ts': { seconds: 70, covers: ['networks'] },
  'test/cluster/master-ip-handover.test.ts': { seconds: 75, cpu_seconds: 21, covers: ['networks'] },
  'test/cluster/membership.test.ts': { seconds: 90, covers: ['membership'] },
  'test/cluster/reinstall.test.ts': { seconds: 75, covers: ['membership', 'mirror'] },
  'test/cluster/two-networks.test.ts': { seconds: 134, cpu_seconds: 72, covers: ['membership', 'mirror'] },
  'test/cluster/addresses.test.ts': { seconds: 112, cpu_seconds: 90, covers: ['membership', 'mirror'] },
  'test/cluster/migration-speed.test.ts': { seconds: 50, covers: ['moves'], alone: true },
  'test/cluster/migration.test.ts': { seconds: 200, covers: ['kvm', 'moves'] },
  'test/cluster/unpaused-migration.test.ts': { seconds: 40, covers: ['kvm', 'moves'] },
  'test/cluster/kept-replica.test.ts': { seconds: 60, covers: ['mirror', 'disks'] },
  'test/cluster/mirror.test.ts': { seconds: 200, covers: ['mirror'] },
  'test/cluster/examples/guides.test.ts': { seconds: 420, covers: ['guides'], alone: true, release_only: 'it needs both cores for seven minutes' },
  'test/cluster/examples/runbooks.test.ts': { seconds: 270, covers: ['runbooks'], heavy: true },
  'test/cluster/examples/hints.test.ts': { seconds: 45, covers: ['commands'] },
  'test/cluster/mirror-busy.test.ts': { seconds: 50, covers: ['mirror'], alone: true },
  'test/cluster/mirror-comparison.test.ts': { seconds: 240, covers: ['mirror'] },
  'test/cluster/mirror-copies.test.ts': { seconds: 150, covers: ['mirror'] },
  'test/cluster/mirror-dead-primary.test.ts': { seconds: 70, covers: ['mirror', 'disks'] },
  'test/cluster/workstation.test.ts': { seconds: 110, covers: ['api'] },
  'test/cluster/mirror-lost-caches.test.ts': { seconds: 240, covers: ['mirror'], needs: ['fuse'] },
  'test/cluster/mirror-lost-caches-qemu10.test.ts': { seconds: 240, covers: ['mirror'], needs: ['fuse', 'qemu10'] },
  'test/cluster/mirror-lost-caches-upgrade.test.ts': { seconds: 240, covers: ['mirror'], needs: ['fuse'] },
  'test/cluster/mirror-failed-primary.test.ts': { seconds: 80, covers: ['mirror'] },
  'test/cluster/mirror-quick.test.ts': { seconds: 58, covers: ['mirror'] },
  'test/cluster/mirror-generations.test.ts': { seconds: 39, covers: ['mirror'] },
  'test/cluster/mirror-progress.test.ts': { seconds: 45, covers: ['mirror'] },
  'test/cluster/mirror-stalled-primary.test.ts': { seconds: 290, covers: ['mirror'] },
  'test/cluster/mirror-migration.test.ts': { seconds: 43, covers: ['mirror', 'moves'] },
  'test/volatile-disk/volatile-disk.test.ts': { seconds: 15, covers: [], needs: ['fuse'] },
  'test/cluster/old-keeper.test.ts': { seconds: 35, covers: ['upgrades'] },
  'test/cluster/operators-day.test.ts': { seconds: 60, covers: ['commands', 'ganeti'] },
  'test/cluster/import-guests.test.ts': { seconds: 30, covers: ['exports', 'images'] },
  'test/cluster/os-image.test.ts': { seconds: 40, covers: ['os', 'images'] },
  'test/cluster/os-parameters.test.ts': { seconds: 40, covers: ['os'] },
  'test/cluster/postcopy.test.ts': { seconds: 90, covers: ['kvm', 'moves'] },
  'test/cluster/bmc.test.ts': { seconds: 35, needs: ['bmc'], covers: ['power'] },
  'test/cluster/power.test.ts': { seconds: 90, cpu_seconds: 80, covers: ['power'] },
  'test/cluster/protect.test.ts': { seconds: 130, covers: ['mirror'] },
  'test/cluster/rapi.test.ts': { seconds: 40, covers: ['api'] },
  'test/cluster/recover.test.ts': { seconds: 120, cpu_seconds: 80, covers: ['membership'] },
  'test/cluster/release.test.ts': { seconds: 60, cpu_seconds: 32, covers: ['consensus'] },
  'test/cluster/remote-commands.test.ts': { seconds: 20, covers: ['hooks'] },
  'test/cluster/renewal.test.ts': { seconds: 85, covers: ['consensus'] },
  'test/cluster/request-load.test.ts': { seconds: 330, covers: ['api', 'jobs'], heavy: true },
  'test/cluster/step-program.test.ts': { seconds: 40, covers: ['os'] },
  'test/cluster/storage.test.ts': { seconds: 130, covers: ['file'], needs: ['bindfs'] },
  'test/cluster/torture.test.ts': { seconds: 70, covers: ['consensus'] },
  'test/cluster/setup.test.ts': { seconds: 55, covers: ['commands'], needs: ['curl'] },
  'test/hosts/tutorial/tutorial.test.ts': { seconds: 620, covers: ['commands', 'packaging'], needs: ['containers'], heavy: true, release_only: too_long },
  'test/hosts/bridge-instructions.test.ts': { seconds: 70, covers: ['packaging'], needs: ['containers'] },
  'test/cluster/slow-reload.test.ts': { seconds: 240, covers: ['upgrades'] },
  'test/cluster/partial-failures.test.ts': { seconds: 140, cpu_seconds: 67, covers: ['health', 'moves'] },
  'test/cluster/killed-guests.test.ts': { seconds: 145, cpu_seconds: 53, covers: ['instances', 'networks'] },
  'test/cluster/upgrade-from-level-3.test.ts': { seconds: 130, covers: ['upgrades'] },
  'test/cluster/upgrade-from-level-4.test.ts': { seconds: 130, covers: ['upgrades'] },
  'test/cluster/upgrade-qemu10.test.ts': { seconds: 200, covers: ['mirror', 'upgrades'], needs: ['qemu10'] },
  'test/cluster/upgrade.test.ts': { seconds: 40, covers: ['upgrades'] },
  'test/cluster/upgrade-during-repair.test.ts': { seconds: 130, covers: ['upgrades'] },
  'test/cluster/upgrade-from-first-release.test.ts': { seconds: 130, covers: ['upgrades'] },
  'test/cluster/user-shutdown.test.ts': { seconds: 60, covers: ['instances'] },
  'test/cluster/values.test.ts': { seconds: 30, covers: ['commands'] },
  'test/cluster/watchdog.test.ts': { seconds: 150, cpu_seconds: 72, covers: ['consensus'] },
  'test/cluster/zeroing.test.ts': { seconds: 40, covers: ['exports'] },
  'test/long/auto-converge.test.ts': { seconds: 40, covers: ['kvm'] },
  'test/long/failed-writes.test.ts': { seconds: 15, covers: ['kvm'] },
  'test/long/recorder.test.ts': { seconds: 2, covers: [] },

  // Features that need more than a plain lab.
  'test/hosts/acme.test.ts': { seconds: 55, covers: ['acme'], needs: ['pebble'] },
  'test/hosts/alert-formats.test.ts': { seconds: 50, covers: ['alerts'], needs: ['receivers'] },
  'test/hosts/administration.test.ts': { seconds: 30, covers: ['api'] },
  'test/hosts/alerts.test.ts': { seconds: 100, cpu_seconds: 55, covers: ['alerts'], needs: ['smtp'] },
  'test/terraform/adoption.test.ts': { seconds: 80, covers: ['terraform', 'api'], needs: ['tofu'] },
  'test/terraform/example.test.ts': { seconds: 200, covers: ['terraform'], needs: ['tofu'] },
  'test/terraform/instances.test.ts': { seconds: 170, covers: ['terraform', 'instances'], needs: ['tofu'] },
  'test/terraform/sites.test.ts': { seconds: 120, covers: ['terraform', 'sites'], needs: ['tofu'] },
  'test/terraform/outages.test.ts': { seconds: 150, covers: ['terraform', 'remote'], needs: ['tofu'] },
  'test/terraform/resources.test.ts': { seconds: 75, covers: ['terraform', 'api'], needs: ['tofu'] },
  'test/hosts/ansible.test.ts': { seconds: 25, covers: ['remote'], needs: ['ansible'] },
  'test/hosts/backup-files/browse.test.ts': { seconds: 160, covers: ['browsing'], needs: ['guestfs'] },
  'test/hosts/backup-encryption.test.ts': { seconds: 55, covers: ['backups'], needs: ['s3'] },
  'test/hosts/backup-config.test.ts': { seconds: 20, covers: ['backups'] },
  'test/hosts/backup-ownership.test.ts': { seconds: 90, covers: ['backups', 'capture'], needs: ['s3'] },
  'test/hosts/backup-schedules.test.ts': { seconds: 150, covers: ['backups'] },
  'test/hosts/backup-upload-api.test.ts': { seconds: 30, covers: ['backups', 'images', 'api'], needs: ['curl'] },
  'test/hosts/sites/standby.test.ts': { seconds: 110, covers: ['sites'], heavy: true },
  'test/hosts/sites/damage.test.ts': { seconds: 90, covers: ['sites'] },
  'test/hosts/sites/lvm.test.ts': { seconds: 240, covers: ['sites', 'lvm'], needs: ['uml'], alone: true },
  'test/hosts/sites/rbd.test.ts': { seconds: 100, covers: ['sites', 'rbd'], needs: ['ceph'], heavy: true },
  'test/hosts/sites/start-checks.test.ts': { seconds: 60, covers: ['sites'] },
  'test/hosts/sites/projects.test.ts': { seconds: 60, covers: ['sites'], needs: ['chromium'] },
  'test/hosts/sites/identity.test.ts': { seconds: 60, covers: ['sites'] },
  'test/hosts/sites/pairing.test.ts': { seconds: 15, covers: ['sites'] },
  'test/hosts/sites/web-ui.test.ts': { seconds: 25, covers: ['sites'], needs: ['chromium'] },
  'test/hosts/sites/cycle.test.ts': { seconds: 150, covers: ['sites', 'capture'], needs: ['uefi'] },
  'test/hosts/sites/held-blocks.test.ts': { seconds: 40, covers: ['sites', 'backups'] },
  'test/hosts/sites/resume.test.ts': { seconds: 180, covers: ['sites'], heavy: true },
  'test/hosts/sites/released-site.test.ts': { seconds: 260, covers: ['sites', 'upgrades'], heavy: true },
  'test/hosts/sites/points.test.ts': { seconds: 150, covers: ['sites', 'backups'] },
  'test/hosts/sites/rounds.test.ts': { seconds: 150, covers: ['sites'], heavy: true },
  'test/hosts/backups/stay-incremental.test.ts': { seconds: 70, covers: ['backups', 'capture'] },
  'test/hosts/backups/wrong-clock.test.ts': { seconds: 50, covers: ['backups'] },
  'test/hosts/backups.test.ts': { seconds: 180, covers: ['backups', 'capture'], needs: ['s3'] },
  'test/hosts/ballooning.test.ts': { seconds: 110, covers: ['memory'], needs: ['uml'], heavy: true },
  'test/hosts/cloud-init.test.ts': { seconds: 400, covers: ['images'], needs: ['containers'], heavy: true },
  'test/hosts/burnin/drbd.test.ts': { seconds: 380, covers: ['burnin', 'drbd'], needs: ['uml', 'drbd'], alone: true },
  'test/hosts/burnin/faults.test.ts': { seconds: 240, covers: ['burnin'] },
  'test/hosts/burnin/qemu10.test.ts': { seconds: 100, covers: ['burnin'], needs: ['qemu10'], heavy: true },
  'test/hosts/burnin/rbd.test.ts': { seconds: 70, covers: ['burnin', 'rbd'], needs: ['ceph'], heavy: true },
  'test/hosts/burnin-guest.test.ts': { seconds: 5, covers: ['burnin_guest'], needs: ['gcc'] },
  'test/hosts/cpu-model.test.ts': { seconds: 90, covers: ['kvm'], needs: ['qemu10'] },
  'test/hosts/devices.test.ts': { seconds: 290, covers: ['kvm', 'images'], needs: ['kernel', 'uefi'] },
  'test/hosts/drbd.test.ts': { seconds: 320, covers: ['drbd'], needs: ['uml', 'drbd'], alone: true },
  'test/hosts/drbd-driver.test.ts': { seconds: 370, covers: ['drbd'], needs: ['uml', 'drbd'], alone: true },
  'test/hosts/drbd-kept-replica.test.ts': { seconds: 120, covers: ['drbd'], needs: ['uml', 'drbd'], alone: true },
  'test/hosts/drbd-operations.test.ts': { seconds: 240, covers: ['drbd', 'disks'], needs: ['uml', 'drbd'], alone: true },
  'test/hosts/drbd-snapshots.test.ts': { seconds: 80, covers: ['drbd', 'snapshots'], needs: ['uml', 'drbd'], alone: true },
  'test/hosts/exclusive-moves.test.ts': { seconds: 30, covers: ['moves'] },
  'test/hosts/exports.test.ts': { seconds: 100, covers: ['exports', 'capture'] },
  'test/hosts/external-storage.test.ts': { seconds: 200, covers: ['ext'] },
  'test/hosts/firewall.test.ts': { seconds: 20, covers: ['networks'], needs: ['socat'] },
  'test/hosts/firewall-log.test.ts': { seconds: 30, covers: ['networks', 'api'] },
  'test/hosts/firewall-reports.test.ts': { seconds: 40, covers: ['networks'], needs: ['socat'] },
  'test/hosts/firewall-bridge-tracking.test.ts': { seconds: 190, covers: ['networks'], needs: ['uml'], heavy: true },
  'test/hosts/firmware.test.ts': { seconds: 240, covers: ['kvm'], needs: ['uefi'], alone: true },
  'test/hosts/gluster.test.ts': { seconds: 180, covers: ['gluster'], needs: ['gluster'] },
  'test/hosts/guest-agent.test.ts': { seconds: 90, covers: ['kvm'] },
  'test/hosts/guest-volume-groups.test.ts': { seconds: 25, covers: ['lvm', 'ext'], needs: ['uml'], heavy: true },
  'test/hosts/hotplug.test.ts': { seconds: 100, covers: ['kvm', 'instances'] },
  'test/hosts/user-data.test.ts': { seconds: 40, covers: ['images'] },
  'test/hosts/launch.test.ts': { seconds: 30, covers: ['images'], needs: ['containers'] },
  'test/hosts/launch-login.test.ts': { seconds: 195, covers: ['images'], needs: ['containers'], heavy: true },
  'test/hosts/images.test.ts': { seconds: 30, covers: ['images'] },
  'test/hosts/import-libvirt-source.test.ts': { seconds: 25, covers: ['exports'], needs: ['libvirt', 'sshd', 'uefi'] },
  'test/hosts/import-libvirt.test.ts': { seconds: 150, covers: ['exports'], needs: ['libvirt', 'sshd', 'uefi'], alone: true },
  'test/hosts/kvm-host.test.ts': { seconds: 110, covers: ['keeper'], needs: ['kernel'], heavy: true },
  'test/hosts/kvm-migration.test.ts': { seconds: 110, covers: ['kvm'], needs: ['kernel'], heavy: true },
  'test/hosts/live-conversion.test.ts': { seconds: 190, covers: ['disks', 'mirror'] },
  'test/hosts/lvm.test.ts': { seconds: 240, covers: ['lvm'], needs: ['uml'], heavy: true },
  'test/hosts/local-moves.test.ts': { seconds: 120, covers: ['moves', 'snapshots'] },
  'test/hosts/lvm-adoption.test.ts': { seconds: 80, covers: ['lvm'], needs: ['uml'], heavy: true },
  'test/hosts/lvm-groups.test.ts': { seconds: 90, covers: ['lvm'], needs: ['uml'], heavy: true },
  'test/hosts/lvm-move.test.ts': { seconds: 150, covers: ['lvm'], needs: ['uml'], alone: true },
  'test/hosts/lvm-snapshots.test.ts': { seconds: 120, covers: ['lvm', 'snapshots'], needs: ['uml'], heavy: true },
  'test/hosts/lvm-thin-migration.test.ts': { seconds: 120, covers: ['lvm'], needs: ['uml'], alone: true },
  'test/hosts/lvm-thin-restore.test.ts': { seconds: 60, covers: ['lvm'], needs: ['uml'], heavy: true },
  'test/hosts/mirror-space.test.ts': { seconds: 35, covers: ['mirror'], needs: ['gcc'] },
  'test/hosts/mirror-space-qemu10.test.ts': { seconds: 35, covers: ['mirror'], needs: ['gcc', 'qemu10'] },
  'test/hosts/hung-storage.test.ts': { seconds: 20, covers: ['mirror'] },
  'test/hosts/lvm-upgrade.test.ts': { seconds: 60, covers: ['lvm'], needs: ['uml'], heavy: true },
  'test/hosts/mirror-lvm.test.ts': { seconds: 200, covers: ['lvm', 'mirror'], needs: ['uml'], alone: true },
  'test/hosts/mistakes/bridges.test.ts': { seconds: 209, cpu_seconds: 95, covers: ['health'] },
  'test/hosts/mistakes/directories.test.ts': { seconds: 200, covers: ['health'] },
  'test/hosts/mistakes/files.test.ts': { seconds: 235, covers: ['health'] },
  'test/hosts/mistakes/firmware.test.ts': { seconds: 235, covers: ['health'], needs: ['uefi'] },
  'test/hosts/mistakes/copies.test.ts': { seconds: 80, covers: ['health'] },
  'test/hosts/mistakes/hardening.test.ts': { seconds: 235, covers: ['health'] },
  'test/hosts/mistakes/hung-share.test.ts': { seconds: 135, covers: ['health'], needs: ['bindfs'] },
  'test/hosts/mistakes/interfaces.test.ts': { seconds: 235, cpu_seconds: 92, covers: ['health'] },
  'test/hosts/mistakes/ports.test.ts': { seconds: 200, covers: ['health'] },
  'test/hosts/mistakes/private-networks.test.ts': { seconds: 235, cpu_seconds: 121, covers: ['health'] },
  'test/hosts/mistakes/programs.test.ts': { seconds: 235, covers: ['health'] },
  'test/hosts/mistakes/replicas.test.ts': { seconds: 217, covers: ['health'] },
  'test/hosts/mistakes/shares.test.ts': { seconds: 160, covers: ['health'] },
  'test/hosts/monitoring.test.ts': { seconds: 70, covers: ['monitoring'], needs: ['prometheus', 'htools'] },
  'test/hosts/native-snapshots.test.ts': { seconds: 80, covers: ['snapshots', 'file', 'ext'], needs: ['xfs'] },
  'test/hosts/dhcp.test.ts': { seconds: 60, covers: ['networks'], needs: ['dhcp'] },
  'test/hosts/guest-ipv4.test.ts': { seconds: 15, covers: ['networks'], needs: ['dhcp'] },
  'test/hosts/without-ipv6.test.ts': { seconds: 120, covers: ['networks'], needs: ['uml', 'dhcp'], heavy: true },
  'test/hosts/networks.test.ts': { seconds: 180, covers: ['networks'], needs: ['uml'], alone: true },
  'test/hosts/private-network.test.ts': { seconds: 205, covers: ['networks'], heavy: true },
  'test/hosts/numa.test.ts': { seconds: 490, covers: ['memory'], needs: ['kernel'], heavy: true },
  'test/hosts/overlay.test.ts': { seconds: 20, covers: ['networks'], needs: ['socat'] },
  'test/hosts/qemu-versions.test.ts': { seconds: 255, covers: ['kvm', 'capture'], needs: ['qemu10'], heavy: true },
  'test/hosts/restore-nics.test.ts': { seconds: 15, covers: ['networks'] },
  'test/hosts/rbd.test.ts': { seconds: 150, covers: ['rbd'], needs: ['ceph'], heavy: true },
  'test/hosts/rbd-backups.test.ts': { seconds: 70, covers: ['rbd', 'backups'], needs: ['ceph'], heavy: true },
  'test/hosts/rbd-disk-moves.test.ts': { seconds: 40, covers: ['rbd'], needs: ['ceph'] },
  'test/hosts/rbd-driver.test.ts': { seconds: 120, covers: ['rbd'], needs: ['ceph'] },
  'test/hosts/rbd-kernel.test.ts': { seconds: 50, covers: ['rbd'], needs: ['ceph', 'uml'], alone: true },
  'test/hosts/rbd-snapshots.test.ts': { seconds: 60, covers: ['rbd', 'snapshots'], needs: ['ceph'], heavy: true },
  'test/hosts/s3-outages.test.ts': { seconds: 100, covers: ['backups'], needs: ['s3'] },
  'test/hosts/workstation/commands.test.ts': { seconds: 80, covers: ['commands', 'remote', 'api'] },
  'test/hosts/workstation/uploads.test.ts': { seconds: 40, covers: ['commands', 'remote', 'images'] },
  'test/hosts/projects/backups.test.ts': { seconds: 25, covers: ['api', 'backups'] },
  'test/hosts/projects/isolation.test.ts': { seconds: 40, covers: ['api'], needs: ['curl'] },
  'test/hosts/secrets.test.ts': { seconds: 40, covers: ['api'] },
  'test/hosts/sessions.test.ts': { seconds: 80, covers: ['api', 'ui'], needs: ['chromium'] },
  'test/hosts/sign-on-directories.test.ts': { seconds: 70, covers: ['api'], needs: ['directories', 'slapd'], heavy: true },
  'test/hosts/sign-on.test.ts': { seconds: 100, covers: ['api', 'ui'], needs: ['chromium', 'slapd'], heavy: true },
  'test/hosts/snapshots.test.ts': { seconds: 100, covers: ['snapshots', 'capture'] },
  'test/hosts/vcpu-removal.test.ts': { seconds: 70, covers: ['kvm'], needs: ['kernel'], heavy: true },
  'test/hosts/web-ui.test.ts': { seconds: 120, covers: ['ui', 'api'], needs: ['chromium'], heavy: true },
  'test/hosts/audit.test.ts': { seconds: 85, covers: ['ui', 'api'], needs: ['chromium'], heavy: true },
  'test/hosts/web-ui-administration.test.ts': { seconds: 80, covers: ['ui', 'api'], needs: ['chromium'], heavy: true },
  'test/hosts/web-ui-cluster.test.ts': { seconds: 150, covers: ['ui', 'api'], needs: ['chromium'], heavy: true },
  'test/hosts/web-ui-firewall.test.ts': { seconds: 35, covers: ['ui', 'api'], needs: ['chromium'] },
  'test/hosts/web-ui-first-week.test.ts': { seconds: 120, covers: ['ui', 'api', 'backups', 'images'], needs: ['chromium'], heavy: true },
  'test/hosts/web-ui-forms.test.ts': { seconds: 90, covers: ['ui', 'api'], needs: ['chromium'], heavy: true },
  'test/hosts/web-ui-manual.test.ts': { seconds: 100, covers: ['ui', 'api'], needs: ['chromium'] },
  'test/hosts/web-ui-projects.test.ts': { seconds: 50, covers: ['ui', 'api'], needs: ['chromium'], heavy: true },
  'test/hosts/web-ui-tasks.test.ts': { seconds: 70, covers: ['ui', 'api', 'backups'], needs: ['chromium'] },
  'test/hosts/sites/web-ui-pairing.test.ts': { seconds: 45, covers: ['ui', 'sites'], needs: ['chromium'] },
  'test/hosts/backup-files/web-ui.test.ts': { seconds: 60, covers: ['browsing'], needs: ['chromium', 'guestfs'] },
  'test/hosts/web-ui-settings.test.ts': { seconds: 30, covers: ['ui'], needs: ['chromium'] },
  'test/hosts/web-ui-warnings.test.ts': { seconds: 70, covers: ['ui'], needs: ['chromium'] },
  'test/hosts/web-ui-instances.test.ts': { seconds: 120, covers: ['ui', 'api'], needs: ['chromium'], heavy: true },
  'test/hosts/xen.test.ts': { seconds: 900, covers: ['xen'], needs: ['kernel'], heavy: true, release_only: too_long },
};

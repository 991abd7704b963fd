/**
 * What CI knows about each test file outside of the quick suite (docs/internals/testing.md). `npm run check` refuses a
 * file without a row, and `npm test -- SUITE FILE` prints the seconds for a new one.
 */

export interface CondaProgram {
  readonly program: string;
  /** Its package, as micromamba takes it. */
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
  bindfs: { packages: ['bindfs'], seconds: 5 },
  ceph: { packages: ['ceph-mon', 'ceph-mgr', 'ceph-osd', 'ceph-common'], seconds: 50 },
  chromium: { packages: ['chromium'], seconds: 40 },
  containers: { packages: ['mmdebstrap', 'systemd-container', 'openssh-client'], seconds: 15 },
  curl: { packages: ['curl', 'jq'], seconds: 5 },
  slapd: { packages: ['slapd'], seconds: 10 },
  dhcp: { packages: ['isc-dhcp-client', 'bind9-dnsutils'], seconds: 10 },
  drbd: { packages: ['drbd-utils'], seconds: 5 },
  gluster: { packages: ['glusterfs-server'], seconds: 20 },
  guestfs: { packages: ['guestfish', 'libguestfs-xfs', 'ntfs-3g'], seconds: 45 },
  htools: { packages: ['ganeti-htools', 'python3-ganeti-rapi'], seconds: 10 },
  /** The tests unpack Debian's generic kernel. */
  kernel: { packages: ['kmod', 'systemd'], seconds: 30 },
  pebble: { packages: ['pebble', 'curl'], seconds: 5 },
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
  tofu: { packages: [], conda: { program: 'tofu', spec: 'opentofu=1.11.5' }, seconds: 15 },
  uefi: { packages: ['ovmf', 'swtpm', 'swtpm-tools'], seconds: 10 },
  uml: { packages: ['user-mode-linux', 'lvm2', 'thin-provisioning-tools', 'socat', 'kmod'], seconds: 25 },
  xfs: { packages: ['xfsprogs'], seconds: 5 },
} as const satisfies Record<string, Need>;

/** The paths of each subject, as glob patterns. A pattern that matches a directory covers everything in it. */
export const subjects = {
  acme: ['{src,cli}/**/*acme*', 'src/node/rapi/tls'],
  alerts: ['src/node/alerts', 'src/drivers/notify', 'cli/commands/alert'],
  api: ['src/drivers/sign-on', 'src/node/{api,rapi,access,query,sign-on}'],
  backups: ['{src,cli}/**/*backup*', 'src/ops/opcodes/schedule'],
  browsing: [
    '{src,cli}/**/backup-files*',
    'src/node/backups/file-methods.ts',
    'cli/commands/backups/output-file.ts',
  ],
  capture: ['src/**/*capture*', 'src/drivers/nbd', 'src/drivers/storage/copy-source.ts'],
  commands: ['cli/{commands,options,output,runtime}', 'docs/guide/tutorial.md'],
  consensus: ['src/consensus', 'src/config/ha', 'src/node/{lease,keeper,ha,mesh,leader,store}'],
  disks: ['src/ops/opcodes/disk', 'src/drivers/storage/*.ts', 'src/node/disks'],
  drbd: ['src/**/*drbd*'],
  exports: ['{src,cli}/**/*export*', 'src/drivers/{export,transfer}', 'cli/ovf'],
  ext: ['src/drivers/storage/{ext,blockdev}'],
  file: ['src/drivers/storage/file', 'src/drivers/health'],
  ganeti: ['src/ganeti', 'cli/ganeti', 'cli/commands/import*'],
  gluster: ['src/drivers/storage/{gluster,uri}'],
  hooks: ['src/**/hooks*', 'src/drivers/commands'],
  images: ['{src,cli}/**/*image*'],
  instances: ['src/ops/opcodes/instance', 'src/node/guests'],
  jobs: ['src/ops/engine', 'src/node/steps'],
  keeper: ['src/node/keeper'],
  kvm: ['src/drivers/hypervisor/kvm'],
  lvm: ['src/drivers/storage/lvm'],
  membership: ['src/node/{membership,voters,recovery}', 'src/ops/opcodes/{cluster,node}'],
  memory: ['src/node/memory', 'src/drivers/hypervisor/kvm/resources'],
  mirror: ['src/drivers/mirror', 'src/node/{mirror,gate}', 'src/ops/opcodes/disk/*replace*'],
  monitoring: ['src/node/monitor', 'monitoring'],
  moves: ['src/ops/opcodes/move', 'src/ops/maintenance'],
  networks: [
    'src/drivers/{network,master-ip}',
    'src/ops/opcodes/network',
    'src/node/networks',
    'src/config/firewall',
  ],
  os: ['src/drivers/os'],
  packaging: ['scripts/{package,build.mjs,skeind.service}', 'bin', 'package{,-lock}.json'],
  placement: ['src/placement', 'cli/htools'],
  power: ['src/drivers/power'],
  rbd: ['src/drivers/storage/rbd'],
  remote: ['cli/remote', 'docs/guide/ansible.md'],
  simulator: ['sim'],
  snapshots: ['{cli,src/node,src/ops,src/drivers}/**/*snapshot*'],
  /** Mutants quote lines from all over the source. */
  source: ['src', 'sim/mutants'],
  terraform: ['terraform', 'scripts/build-provider.mjs'],
  ui: ['ui'],
  upgrades: [
    'src/config/{levels.ts,commands.ts,tables.ts,store,*/apply-*,*/commands.ts,*/tables.ts}',
    'src/node/keeper',
    'bin/skeind',
  ],
  xen: ['src/drivers/hypervisor/xen'],
} as const satisfies Record<string, readonly string[]>;

export type NeedName = keyof typeof needs;

export interface Row {
  /** Its duration on two cores. Unless it runs alone, another file runs beside it. */
  readonly seconds: number;
  /** A change to one of these subjects selects the file. So does a change to the file or to its support. */
  readonly covers: readonly (keyof typeof subjects)[];
  readonly needs?: readonly NeedName[];
  /** It needs both cores. */
  readonly alone?: true;
  /** Every run of CI includes it. */
  readonly fixed?: true;
  /** Why it runs only with SKEIN_CI_SHARE=all. */
  readonly release_only?: string;
}

const too_long = 'it takes longer than a share';

// biome-ignore format: a table with one line for each file
export const plan: Readonly<Record<string, Row>> = {
  // The fixed part.
  'test/walk/files.test.ts': { seconds: 190, covers: [], fixed: true },
  'test/cluster/guests.test.ts': { seconds: 240, covers: [], fixed: true },
  'test/cluster/failover.test.ts': { seconds: 200, covers: [], fixed: true },
  'test/cluster/upgrade-from-release.test.ts': { seconds: 130, covers: [], fixed: true },
  'test/simulator/swarm.test.ts': { seconds: 75, covers: [], alone: true, fixed: true },

  // The other walks.
  'test/walk/busy-outage.test.ts': { seconds: 90, covers: ['jobs'], alone: true },
  'test/walk/plain.test.ts': { seconds: 340, covers: ['lvm'], needs: ['uml'], alone: true },
  'test/walk/drbd.test.ts': { seconds: 420, covers: ['drbd'], needs: ['uml', 'drbd'], alone: true },
  'test/walk/rbd.test.ts': { seconds: 300, covers: ['rbd'], needs: ['ceph'], alone: true },
  'test/walk/qemu10.test.ts': { seconds: 200, covers: ['capture'], needs: ['qemu10'], alone: true },

  // Simulators.
  'test/simulator/big-cluster.test.ts': { seconds: 180, covers: ['consensus'] },
  'sim/cluster/acts.test.ts': { seconds: 15, covers: ['simulator'] },
  'sim/cluster/cluster.test.ts': { seconds: 60, covers: ['consensus', 'simulator'] },
  'sim/cluster/host/drbd/drbd.test.ts': { seconds: 5, covers: ['simulator'] },
  'sim/cluster/host/sim-disk.test.ts': { seconds: 5, covers: ['simulator'] },
  'sim/cluster/host/storage.test.ts': { seconds: 5, covers: ['simulator'] },
  'sim/cluster/host/stores.test.ts': { seconds: 5, covers: ['simulator'] },
  'sim/cluster/large-failures.test.ts': { seconds: 20, covers: ['consensus', 'jobs', 'simulator'] },
  'sim/cluster/left-behind.test.ts': { seconds: 15, covers: ['disks', 'simulator'] },
  'sim/cluster/oracles-late.test.ts': { seconds: 30, covers: ['simulator'] },
  'sim/cluster/oracles-repair.test.ts': { seconds: 10, covers: ['jobs', 'simulator'] },
  'sim/cluster/quotas/quotas.test.ts': { seconds: 10, covers: ['jobs', 'simulator'] },
  'sim/cluster/recipes/table.test.ts': { seconds: 25, covers: ['jobs', 'simulator'] },
  'sim/cluster/oracles.test.ts': { seconds: 30, covers: ['simulator'] },
  'sim/cluster/protection.test.ts': { seconds: 15, covers: ['consensus', 'simulator'] },
  'sim/cluster/queue-methods.test.ts': { seconds: 15, covers: ['jobs', 'simulator'] },
  'sim/cluster/refused-requests.test.ts': { seconds: 15, covers: ['jobs', 'simulator'] },
  'sim/cluster/repair-first.test.ts': { seconds: 20, covers: ['consensus', 'jobs', 'simulator'] },
  'sim/cluster/registers.test.ts': { seconds: 15, covers: ['consensus', 'simulator'] },
  'sim/cluster/unfinished-power.test.ts': { seconds: 10, covers: ['consensus', 'jobs', 'simulator'] },
  'sim/explore/explore.test.ts': { seconds: 40, covers: ['consensus', 'simulator'] },
  'sim/explore/mutants.test.ts': { seconds: 40, covers: ['consensus', 'simulator'] },
  'sim/history/check.test.ts': { seconds: 5, covers: ['simulator'] },
  'sim/history/jsonl.test.ts': { seconds: 5, covers: ['simulator'] },
  'sim/kit/kit.test.ts': { seconds: 5, covers: ['simulator'] },
  'sim/lease/decide.test.ts': { seconds: 5, covers: ['consensus', 'simulator'] },
  'sim/lease/lease-sim.test.ts': { seconds: 30, covers: ['consensus', 'simulator'] },
  'sim/mutants/mutants.test.ts': { seconds: 40, covers: ['source'] },
  'sim/raft/alter.test.ts': { seconds: 10, covers: ['consensus', 'simulator'] },
  'sim/raft/clock.test.ts': { seconds: 10, covers: ['consensus', 'simulator'] },
  'sim/raft/command-line.test.ts': { seconds: 10, covers: ['simulator'] },
  'sim/raft/rot.test.ts': { seconds: 10, covers: ['consensus', 'simulator'] },
  'sim/raft/seek-flood.test.ts': { seconds: 10, covers: ['consensus', 'simulator'] },
  'sim/raft/swarm.test.ts': { seconds: 40, covers: ['consensus', 'simulator'] },
  'sim/raft/tally.test.ts': { seconds: 5, covers: ['simulator'] },
  'sim/run-swarm.test.ts': { seconds: 30, covers: ['simulator'] },
  'sim/shrink/shrink.test.ts': { seconds: 30, covers: ['simulator'] },
  'sim/swarm/state.test.ts': { seconds: 5, covers: ['simulator'] },
  'sim/xen/xen-sim.test.ts': { seconds: 20, covers: ['xen', 'simulator'] },

  // Comparisons with other implementations.
  'test/conformance/arithmetic.test.ts': { seconds: 5, covers: ['consensus'] },
  'test/conformance/ganeti-config.test.ts': { seconds: 5, covers: ['ganeti'] },
  'test/conformance/htools-hail.test.ts': { seconds: 60, covers: ['placement'], needs: ['htools'] },
  'test/conformance/htools-hbal.test.ts': { seconds: 120, covers: ['placement'], needs: ['htools'] },
  'test/conformance/htools-hroller.test.ts': { seconds: 60, covers: ['placement'], needs: ['htools'] },
  'test/conformance/htools-hspace.test.ts': { seconds: 200, covers: ['placement'], needs: ['htools'] },
  'test/conformance/htools-shelltests.test.ts': { seconds: 60, covers: ['placement'], needs: ['htools'] },
  'test/conformance/rapi-client.test.ts': { seconds: 60, covers: ['api'], needs: ['htools'] },
  'test/cluster/ganeti.test.ts': { seconds: 300, covers: ['ganeti'] },
  'test/cluster/ganeti-move.test.ts': { seconds: 90, covers: ['ganeti'] },
  'test/cluster/moving-in.test.ts': { seconds: 90, covers: ['ganeti'] },

  // Packages.
  'test/package/npm.test.ts': { seconds: 180, covers: ['packaging'], alone: true },
  'test/hosts/package.test.ts': { seconds: 150, covers: ['packaging'], needs: ['containers'], alone: true },

  // Real agents.
  'test/cluster/bad-input-api.test.ts': { seconds: 40, covers: ['api'] },
  'test/cluster/bad-input-commands.test.ts': { seconds: 90, covers: ['commands'] },
  'test/cluster/bad-input-hosts.test.ts': { seconds: 90, covers: ['consensus'] },
  'test/cluster/bad-input-membership.test.ts': { seconds: 90, covers: ['membership'] },
  'test/cluster/between-clusters.test.ts': { seconds: 90, covers: ['exports'] },
  'test/cluster/cluster-destroy.test.ts': { seconds: 40, covers: ['membership'] },
  'test/cluster/console.test.ts': { seconds: 40, covers: ['api'] },
  'test/cluster/conversion.test.ts': { seconds: 90, covers: ['disks', 'file'] },
  'test/cluster/cores.test.ts': { seconds: 40, covers: ['kvm'] },
  'test/cluster/drain.test.ts': { seconds: 180, covers: ['moves'] },
  'test/cluster/freeze.test.ts': { seconds: 80, covers: ['consensus'] },
  'test/cluster/helper-install.test.ts': { seconds: 90, covers: ['os'] },
  'test/cluster/hooks.test.ts': { seconds: 40, covers: ['hooks'] },
  'test/cluster/hotplug.test.ts': { seconds: 70, covers: ['kvm'] },
  'test/cluster/instances.test.ts': { seconds: 90, covers: ['instances', 'file'] },
  'test/cluster/jobs-leader-death.test.ts': { seconds: 300, covers: ['jobs'] },
  'test/cluster/jobs-queue.test.ts': { seconds: 90, covers: ['jobs'] },
  'test/cluster/kill.test.ts': { seconds: 90, covers: ['consensus'] },
  'test/cluster/leave-leader-death.test.ts': { seconds: 60, covers: ['membership'] },
  'test/cluster/link.test.ts': { seconds: 70, covers: ['consensus'] },
  'test/cluster/load.test.ts': { seconds: 40, covers: ['api', 'jobs'] },
  'test/cluster/maintenance.test.ts': { seconds: 150, covers: ['moves'] },
  'test/cluster/master-ip.test.ts': { seconds: 70, covers: ['networks'] },
  'test/cluster/membership.test.ts': { seconds: 90, covers: ['membership'] },
  'test/cluster/migration.test.ts': { seconds: 200, covers: ['kvm', 'moves'] },
  'test/cluster/kept-replica.test.ts': { seconds: 60, covers: ['mirror', 'disks'] },
  'test/cluster/mirror.test.ts': { seconds: 200, covers: ['mirror'] },
  'test/cluster/mirror-copies.test.ts': { seconds: 150, covers: ['mirror'] },
  'test/cluster/mirror-dead-primary.test.ts': { seconds: 70, covers: ['mirror', 'disks'] },
  'test/cluster/mirror-migration.test.ts': { seconds: 120, covers: ['mirror', 'moves'] },
  'test/cluster/old-keeper.test.ts': { seconds: 60, covers: ['upgrades'] },
  'test/cluster/operators-day.test.ts': { seconds: 60, covers: ['commands', 'ganeti'] },
  'test/cluster/os-image.test.ts': { seconds: 40, covers: ['os', 'images'] },
  'test/cluster/os-parameters.test.ts': { seconds: 40, covers: ['os'] },
  'test/cluster/postcopy.test.ts': { seconds: 90, covers: ['kvm', 'moves'] },
  'test/cluster/power.test.ts': { seconds: 90, covers: ['power'] },
  'test/cluster/rapi.test.ts': { seconds: 40, covers: ['api'] },
  'test/cluster/recover.test.ts': { seconds: 120, covers: ['membership'] },
  'test/cluster/release.test.ts': { seconds: 90, covers: ['consensus'] },
  'test/cluster/remote-commands.test.ts': { seconds: 20, covers: ['hooks'] },
  'test/cluster/renewal.test.ts': { seconds: 60, covers: ['consensus'] },
  'test/cluster/step-program.test.ts': { seconds: 40, covers: ['os'] },
  'test/cluster/storage.test.ts': { seconds: 90, covers: ['file'], needs: ['bindfs'] },
  'test/cluster/torture.test.ts': { seconds: 70, covers: ['consensus'] },
  'test/cluster/tutorial.test.ts': { seconds: 200, covers: ['commands'] },
  'test/cluster/upgrade.test.ts': { seconds: 40, covers: ['upgrades'] },
  'test/cluster/upgrade-during-repair.test.ts': { seconds: 130, covers: ['upgrades'] },
  'test/cluster/upgrade-from-first-release.test.ts': { seconds: 130, covers: ['upgrades'] },
  'test/cluster/user-shutdown.test.ts': { seconds: 60, covers: ['instances'] },
  'test/cluster/values.test.ts': { seconds: 30, covers: ['commands'] },
  'test/cluster/watchdog.test.ts': { seconds: 150, covers: ['consensus'] },
  'test/cluster/zeroing.test.ts': { seconds: 60, covers: ['exports'] },
  'test/long/auto-converge.test.ts': { seconds: 40, covers: ['kvm'] },
  'test/long/failed-writes.test.ts': { seconds: 15, covers: ['kvm'] },
  'test/long/recorder.test.ts': { seconds: 2, covers: [] },

  // Features that need more than a plain lab.
  'test/hosts/acme.test.ts': { seconds: 55, covers: ['acme'], needs: ['pebble'] },
  'test/hosts/alert-formats.test.ts': { seconds: 50, covers: ['alerts'], needs: ['receivers'] },
  'test/hosts/administration.test.ts': { seconds: 30, covers: ['api'] },
  'test/hosts/alerts.test.ts': { seconds: 100, covers: ['alerts'], needs: ['smtp'] },
  'test/terraform/example.test.ts': { seconds: 110, covers: ['terraform'], needs: ['tofu'] },
  'test/terraform/instances.test.ts': { seconds: 90, covers: ['terraform', 'instances'], needs: ['tofu'] },
  'test/terraform/outages.test.ts': { seconds: 60, covers: ['terraform', 'remote'], needs: ['tofu'] },
  'test/terraform/resources.test.ts': { seconds: 75, covers: ['terraform', 'api'], needs: ['tofu'] },
  'test/hosts/ansible.test.ts': { seconds: 25, covers: ['remote'], needs: ['ansible'] },
  'test/hosts/backup-files/browse.test.ts': { seconds: 160, covers: ['browsing'], needs: ['guestfs'] },
  'test/hosts/backup-encryption.test.ts': { seconds: 55, covers: ['backups'], needs: ['s3'] },
  'test/hosts/backup-config.test.ts': { seconds: 20, covers: ['backups'] },
  'test/hosts/backup-ownership.test.ts': { seconds: 90, covers: ['backups', 'capture'], needs: ['s3'] },
  'test/hosts/backup-schedules.test.ts': { seconds: 150, covers: ['backups'] },
  'test/hosts/backup-upload-api.test.ts': { seconds: 30, covers: ['backups', 'images', 'api'], needs: ['curl'] },
  'test/hosts/backups/stay-incremental.test.ts': { seconds: 70, covers: ['backups', 'capture'] },
  'test/hosts/backups.test.ts': { seconds: 130, covers: ['backups', 'capture'], needs: ['s3'] },
  'test/hosts/ballooning.test.ts': { seconds: 110, covers: ['memory'], needs: ['uml'], alone: true },
  'test/hosts/cloud-init.test.ts': { seconds: 400, covers: ['images'], needs: ['containers'], alone: true },
  'test/hosts/cpu-model.test.ts': { seconds: 90, covers: ['kvm'], needs: ['qemu10'] },
  'test/hosts/devices.test.ts': { seconds: 150, covers: ['kvm', 'images'], needs: ['kernel', 'uefi'] },
  'test/hosts/debian-guest.test.ts': { seconds: 900, covers: ['os'], alone: true, release_only: too_long },
  'test/hosts/drbd.test.ts': { seconds: 240, covers: ['drbd'], needs: ['uml', 'drbd'], alone: true },
  'test/hosts/drbd-driver.test.ts': { seconds: 260, covers: ['drbd'], needs: ['uml', 'drbd'], alone: true },
  'test/hosts/drbd-kept-replica.test.ts': { seconds: 120, covers: ['drbd'], needs: ['uml', 'drbd'], alone: true },
  'test/hosts/drbd-operations.test.ts': { seconds: 240, covers: ['drbd', 'disks'], needs: ['uml', 'drbd'], alone: true },
  'test/hosts/drbd-snapshots.test.ts': { seconds: 80, covers: ['drbd', 'snapshots'], needs: ['uml', 'drbd'], alone: true },
  'test/hosts/exclusive-moves.test.ts': { seconds: 30, covers: ['moves'] },
  'test/hosts/exports.test.ts': { seconds: 100, covers: ['exports', 'capture'] },
  'test/hosts/external-storage.test.ts': { seconds: 200, covers: ['ext'] },
  'test/hosts/firewall.test.ts': { seconds: 20, covers: ['networks'], needs: ['socat'] },
  'test/hosts/firewall-bridge-tracking.test.ts': { seconds: 110, covers: ['networks'], needs: ['uml'], alone: true },
  'test/hosts/firmware.test.ts': { seconds: 240, covers: ['kvm'], needs: ['uefi'], alone: true },
  'test/hosts/gluster.test.ts': { seconds: 180, covers: ['gluster'], needs: ['gluster'] },
  'test/hosts/guest-agent.test.ts': { seconds: 90, covers: ['kvm'] },
  'test/hosts/guest-volume-groups.test.ts': { seconds: 60, covers: ['lvm', 'ext'], needs: ['uml'], alone: true },
  'test/hosts/hotplug.test.ts': { seconds: 100, covers: ['kvm', 'instances'] },
  'test/hosts/user-data.test.ts': { seconds: 40, covers: ['images'] },
  'test/hosts/images.test.ts': { seconds: 30, covers: ['images'] },
  'test/hosts/kvm-host.test.ts': { seconds: 110, covers: ['keeper'], needs: ['kernel'], alone: true },
  'test/hosts/live-conversion.test.ts': { seconds: 60, covers: ['disks'] },
  'test/hosts/lvm.test.ts': { seconds: 240, covers: ['lvm'], needs: ['uml'], alone: true },
  'test/hosts/local-moves.test.ts': { seconds: 120, covers: ['moves', 'snapshots'] },
  'test/hosts/lvm-adoption.test.ts': { seconds: 80, covers: ['lvm'], needs: ['uml'], alone: true },
  'test/hosts/lvm-groups.test.ts': { seconds: 90, covers: ['lvm'], needs: ['uml'], alone: true },
  'test/hosts/lvm-move.test.ts': { seconds: 150, covers: ['lvm'], needs: ['uml'], alone: true },
  'test/hosts/lvm-snapshots.test.ts': { seconds: 80, covers: ['lvm', 'snapshots'], needs: ['uml'], alone: true },
  'test/hosts/mirror-lvm.test.ts': { seconds: 200, covers: ['lvm', 'mirror'], needs: ['uml'], alone: true },
  'test/hosts/monitoring.test.ts': { seconds: 70, covers: ['monitoring'], needs: ['prometheus', 'htools'] },
  'test/hosts/native-snapshots.test.ts': { seconds: 80, covers: ['snapshots', 'file', 'ext'], needs: ['xfs'] },
  'test/hosts/dhcp.test.ts': { seconds: 60, covers: ['networks'], needs: ['dhcp'] },
  'test/hosts/networks.test.ts': { seconds: 180, covers: ['networks'], needs: ['uml'], alone: true },
  'test/hosts/private-network.test.ts': { seconds: 110, covers: ['networks'], alone: true },
  'test/hosts/numa.test.ts': { seconds: 150, covers: ['memory'], needs: ['kernel'], alone: true },
  'test/hosts/overlay.test.ts': { seconds: 20, covers: ['networks'], needs: ['socat'] },
  'test/hosts/qemu-versions.test.ts': { seconds: 240, covers: ['kvm', 'capture'], needs: ['qemu10'], alone: true },
  'test/hosts/rbd.test.ts': { seconds: 150, covers: ['rbd'], needs: ['ceph'], alone: true },
  'test/hosts/rbd-backups.test.ts': { seconds: 70, covers: ['rbd', 'backups'], needs: ['ceph'], alone: true },
  'test/hosts/rbd-disk-moves.test.ts': { seconds: 40, covers: ['rbd'], needs: ['ceph'] },
  'test/hosts/rbd-driver.test.ts': { seconds: 120, covers: ['rbd'], needs: ['ceph'] },
  'test/hosts/rbd-kernel.test.ts': { seconds: 50, covers: ['rbd'], needs: ['ceph', 'uml'], alone: true },
  'test/hosts/rbd-snapshots.test.ts': { seconds: 60, covers: ['rbd', 'snapshots'], needs: ['ceph'], alone: true },
  'test/hosts/s3-outages.test.ts': { seconds: 100, covers: ['backups'], needs: ['s3'] },
  'test/hosts/projects/isolation.test.ts': { seconds: 40, covers: ['api'], needs: ['curl'] },
  'test/hosts/secrets.test.ts': { seconds: 40, covers: ['api'] },
  'test/hosts/sessions.test.ts': { seconds: 80, covers: ['api', 'ui'], needs: ['chromium'] },
  'test/hosts/sign-on.test.ts': { seconds: 100, covers: ['api', 'ui'], needs: ['chromium', 'slapd'], alone: true },
  'test/hosts/snapshots.test.ts': { seconds: 100, covers: ['snapshots', 'capture'] },
  'test/hosts/vcpu-removal.test.ts': { seconds: 70, covers: ['kvm'], needs: ['kernel'], alone: true },
  'test/hosts/web-ui.test.ts': { seconds: 120, covers: ['ui', 'api'], needs: ['chromium'], alone: true },
  'test/hosts/audit.test.ts': { seconds: 85, covers: ['ui', 'api'], needs: ['chromium'], alone: true },
  'test/hosts/web-ui-administration.test.ts': { seconds: 80, covers: ['ui', 'api'], needs: ['chromium'], alone: true },
  'test/hosts/web-ui-cluster.test.ts': { seconds: 150, covers: ['ui', 'api'], needs: ['chromium'], alone: true },
  'test/hosts/web-ui-firewall.test.ts': { seconds: 35, covers: ['ui', 'api'], needs: ['chromium'] },
  'test/hosts/web-ui-first-week.test.ts': { seconds: 120, covers: ['ui', 'api', 'backups', 'images'], needs: ['chromium'], alone: true },
  'test/hosts/web-ui-forms.test.ts': { seconds: 90, covers: ['ui', 'api'], needs: ['chromium'], alone: true },
  'test/hosts/web-ui-projects.test.ts': { seconds: 50, covers: ['ui', 'api'], needs: ['chromium'], alone: true },
  'test/hosts/web-ui-settings.test.ts': { seconds: 30, covers: ['ui'], needs: ['chromium'] },
  'test/hosts/web-ui-instances.test.ts': { seconds: 120, covers: ['ui', 'api'], needs: ['chromium'], alone: true },
  'test/hosts/xen.test.ts': { seconds: 900, covers: ['xen'], needs: ['kernel'], alone: true, release_only: too_long },
};

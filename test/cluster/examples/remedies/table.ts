/** For each kind of problem in the catalogue, how its remedy is tested. A new kind needs a row here. */
import { labFull, labRoom } from '../../../../cli/lab/faults.ts';
import { machineIdFile } from '../../../../cli/lab/record.ts';
import type { ProblemKind } from '../../../../src/node/services/problems/catalogue.ts';
import type { Row, Step, Trial } from './row.ts';
import {
  addWeb,
  awaitMember,
  awaitSync,
  bringBack,
  copyDefinition,
  damage,
  definition,
  failing,
  imageOn,
  inLab,
  inLabDirectory,
  ip,
  lose,
  onDisksOf,
  powerOff,
  powerOn,
  remove,
  removeMarkers,
  takeAway,
  writeCertificate,
  writeScript,
} from './steps.ts';

const with_qemu = { hypervisor: 'kvm' } as const;
/** `gnt-cluster watcher pause` sets such a tag. */
const pause_watcher = `tag add cluster ganeti:watcher:pause:until:${Math.ceil(Date.now() / 1000) + 86_400}`;
const stopped_mirror: readonly Step[] = [addWeb('-t mirror -n n2:n3 --no-start'), awaitSync];

const hostIsOff = (verify: RegExp, ...before: readonly Step[]): Trial => ({
  when: 'a host is off',
  cause: [...before, ...lose('n3')],
  verify,
  action: [powerOn('n3')],
});

const suspension = (when: string, command: string): Trial => ({
  when,
  cause: [command],
  verify: new RegExp(`will not fail over, because ${when}`),
});

const testedIn = (tested_in: string): Row => ({ tested_in });
const untested = (reason: string): Row => ({ untested: reason });

const no_command_causes_it = untested('The commands refuse to cause it.');
const ends_by_itself = untested('It ends by itself after ten minutes, which the simulator checks.');
const needs_two_sites = untested('It needs two clusters.');
const needs_earlier_release = untested('It needs an earlier release of Skein.');
const needs_other_hardware = untested('It depends on the hardware or the software of this machine.');

const of_cluster = {
  'quorum-lost': [
    {
      when: 'two of three hosts are off',
      cause: [powerOff('n2'), powerOff('n3')],
      verify: /no leader|quorum/,
      action: [powerOn('n2')],
    },
  ],
  'failover-held': untested('It needs seven hosts. The scenarios storm-brake-* follow its remedies.'),
  'failover-suspended': [
    suspension('HA is disarmed', 'ha disarm --for 30m -f'),
    suspension('the watcher is paused', pause_watcher),
    suspension('repair is suspended', 'repair suspend'),
  ],
  'evacuation-held': untested('It ends only ten minutes after the hosts are repaired.'),
  'redundancy-lost': [hostIsOff(/would lose its quorum/)],
  'too-few-voters': [
    {
      when: 'the candidate pool is too small',
      cause: ['cluster modify --candidate-pool-size 1'],
      verify: /only one node votes/,
    },
  ],
  'master-ip-down': [
    { when: 'it is deactivated', cause: ['cluster deactivate-master-ip --yes'], verify: /is deactivated/ },
  ],
  'tag-ignored': [
    {
      when: 'a repair policy is misspelt',
      cause: ['tag add cluster ganeti:watcher:autorepair:off'],
      verify: /autorepair:off has no effect/,
      action: ['tag remove cluster ganeti:watcher:autorepair:off'],
    },
  ],
  'backup-failed': testedIn('test/hosts/backup-config.test.ts'),
  'backup-overdue': untested('A schedule must miss its time, which takes hours.'),
  'configuration-broken': no_command_causes_it,
  'feature-disabled': no_command_causes_it,
  'mac-duplicated': no_command_causes_it,
  'state-differs': no_command_causes_it,
  'cpus-differ': needs_other_hardware,
  'versions-differ': needs_earlier_release,
  'feature-level-low': needs_earlier_release,
  'keeper-outdated': needs_earlier_release,
} satisfies Partial<Record<ProblemKind, Row>>;

const of_nodes = {
  'node-lost': [hostIsOff(/node n3: is lost/)],
  'node-unreachable': untested('It becomes node-lost before cluster verify has ended.'),
  'node-returning': [
    { when: 'a lost host is back', cause: [...lose('n3'), powerOn('n3')], verify: /node n3: is returning/ },
  ],
  'node-fenced': untested(
    'It needs a BMC. The scenario silent-host-is-switched-off ends it in the simulator.',
  ),
  'bmc-unusable': testedIn('test/cluster/bmc.test.ts'),
  'hardware-failing': testedIn('test/cluster/bmc.test.ts'),
  'device-unusable': testedIn('test/hosts/passthrough/passthrough.test.ts'),
  'device-lost': testedIn('test/hosts/passthrough/passthrough.test.ts'),
  'node-unchecked': untested('Only cluster verify reports it.'),
  'node-degraded': ends_by_itself,
  'node-copied': [
    {
      when: 'the disks of a host are in new hardware',
      // The lab gives a host without this file a new identity.
      cause: [...lose('n3'), remove((lab) => machineIdFile(lab.node('n3'))), powerOn('n3')],
      verify: /has a copy of the data directory of node n3/,
    },
  ],
  'clock-wrong': untested('The hosts of a lab share one clock. The simulator corrects a wrong one.'),
  'certificate-expiring': [
    {
      when: 'the administrator’s own certificate expires in five days',
      cause: [writeCertificate(5), 'cluster renew-crypto -f --rapi-certificate api.pem'],
      verify: /certificate expires in 4 days.*--rapi-certificate FILE/,
      action: [writeCertificate(90), 'cluster renew-crypto -f --rapi-certificate api.pem'],
    },
  ],
  'migration-too-slow': [
    {
      when: 'the cluster limits the bandwidth',
      lab: with_qemu,
      cause: [addWeb('-t sharedfile -n n2'), 'cluster modify -H kvm:migration_bandwidth=1'],
      verify: /at their migration_bandwidth/,
    },
  ],
  'link-missing': [
    {
      when: 'the bridge of a stopped instance is deleted',
      cause: [addWeb('-t sharedfile -n n2 --no-start --net 0:link=br1'), ip('n2', 'link delete br1')],
      verify: /node n2: .*br1/,
      action: [ip('n2', 'link add br1 up type bridge')],
    },
  ],
  'host-changed': [
    {
      when: 'the out-of-band script is deleted',
      cause: [
        writeScript(inLab('oob')),
        inLabDirectory('cluster modify --node-parameters oob_program=$LAB/oob'),
        remove(inLab('oob')),
      ],
      verify: /out-of-band script/,
      action: [writeScript(inLab('oob'))],
    },
  ],
  'power-script-missing': untested('It is listed as host-changed, whose row deletes the script.'),
  'address-missing': testedIn('test/hosts/mistakes/interfaces.test.ts'),
  'hypervisor-unavailable': testedIn('test/hosts/mistakes/programs.test.ts'),
  'start-check-failing': testedIn('test/hosts/mistakes/files.test.ts'),
  'path-failing': testedIn('test/hosts/mistakes/ports.test.ts'),
  'directory-nearly-full': testedIn('test/hosts/mistakes/directories.test.ts'),
  'nic-disconnected': testedIn('test/hosts/private-network.test.ts'),
  'network-failing': ends_by_itself,
  'network-unused': untested('It needs hosts with two networks.'),
  'os-missing': [
    {
      when: 'the definition is moved away',
      cause: [
        copyDefinition('spare'),
        'instance add -s 1g -o spare+default --no-install -B memory=256m -t sharedfile -n n2 web1',
        takeAway(definition('spare')),
      ],
      verify: /node n2: .*spare/,
      action: [bringBack(definition('spare'))],
    },
  ],
  'work-stalled': untested("It needs one of the agent's own tasks to hang."),
  'service-failing': untested("It needs one of the agent's own services to fail."),
  'data-directory-restored': untested('It ends by itself after an hour.'),
  'writes-at-risk': needs_other_hardware,
  'kvm-unavailable': needs_other_hardware,
} satisfies Partial<Record<ProblemKind, Row>>;

const of_instances = {
  'instance-down': untested('Its remedy depends on why the guest is down. The simulator sees it end.'),
  'instance-unknown': [hostIsOff(/web1: should run on node n3/, addWeb('-t file -n n3'))],
  'instance-paused': [
    {
      when: 'a guest was started paused',
      lab: with_qemu,
      cause: [addWeb('-t sharedfile -n n2 --no-start'), 'instance startup --paused web1'],
      verify: /web1: is paused on node n2/,
      advice: /instance startup/,
    },
  ],
  'instance-unprotected': [
    {
      when: 'a guest was started while its repair was suspended',
      cause: [
        addWeb('-t sharedfile -n n2 --tags ganeti:watcher:autorepair:suspend'),
        'repair resume instance web1',
      ],
      verify: /web1: is not HA-managed/,
    },
  ],
  'policy-violated': [
    {
      when: 'the policy is narrowed',
      cause: [addWeb('-t sharedfile -n n2'), 'cluster modify --ipolicy-disk-templates file,mirror'],
      verify: /web1: violates its instance policy/,
      action: ['cluster modify --ipolicy-disk-templates file,mirror,sharedfile'],
    },
  ],
  'test-guest-left': [
    {
      when: 'a burn-in has kept its guests',
      lab: with_qemu,
      cause: ['cluster burnin -f -K -t diskless -n n1 --no-nics'],
      verify: /is a test guest of an earlier burn-in/,
    },
  ],
  'instance-disk-full': testedIn('test/long/strikes.ts'),
  'security-group-missing': testedIn('test/hosts/sites/projects.test.ts'),
  'instance-failover': ends_by_itself,
  'instance-crashed': ends_by_itself,
  'instance-restarted': ends_by_itself,
  'instance-emulated': needs_other_hardware,
  'instance-not-stopped': untested('A node must fail to stop a guest.'),
  'instance-misplaced': untested('A node must fail to stop a guest.'),
  'guest-orphaned': untested('A node must fail to stop a guest.'),
  'move-unsettled': needs_two_sites,
} satisfies Partial<Record<ProblemKind, Row>>;

const of_storage = {
  'replica-missing': [
    {
      when: 'a guest was recovered from a kept replica',
      lab: with_qemu,
      cause: [
        addWeb('-t mirror -n n2:n1 --no-start'),
        awaitSync,
        'repair suspend instance web1',
        'instance activate-disks web1',
        'instance replace-disks -n n3 web1',
        ...lose('n2'),
        'instance failover -f --from-kept-replica -n n1 web1',
      ],
      verify: /web1: disk\/0 has no secondary replica/,
    },
  ],
  'replica-unreachable': [
    {
      when: 'the host of the secondary is off',
      lab: with_qemu,
      cause: [...stopped_mirror, ...lose('n3')],
      verify: /secondary replica of web1 is on a node that is down/,
    },
  ],
  'replica-out-of-sync': [
    {
      when: 'a guest starts while the host of its secondary is off',
      lab: with_qemu,
      cause: [...stopped_mirror, ...lose('n3'), 'instance startup web1'],
      verify: /web1: disk\/0 is out of sync on node n3/,
      advice: /instance replace-disks/,
    },
  ],
  'replicas-differ': [
    {
      when: 'the secondary is damaged',
      lab: with_qemu,
      cause: [...stopped_mirror, damage(imageOn('n3')), failing('instance verify-disks web1')],
      verify: /disk\/0 differ/,
      advice: /instance replace-disks/,
    },
  ],
  'snapshot-copy-missing': [
    {
      when: 'a snapshot is taken while the host of the secondary is off',
      lab: with_qemu,
      cause: [
        ...stopped_mirror,
        ...lose('n3'),
        'snapshot create web1 before',
        powerOn('n3'),
        awaitMember('n3'),
        awaitSync,
      ],
      verify: /snapshot before has no copy on node n3/,
    },
  ],
  'replica-outdated': ends_by_itself,
  'former-disks-kept': testedIn('test/cluster/former-disks.test.ts'),
  'disk-failing': untested(
    'It needs a disk that fails. The scenarios mirror-own-copy-* end it in the simulator.',
  ),
  'disk-missing': [
    {
      when: 'the file of a stopped instance is deleted',
      cause: [addWeb('-t file -n n2 --no-start'), remove(imageOn('n2'))],
      verify: /is missing disk web1/,
      advice: /instance recreate-disks/,
    },
  ],
  'volume-orphaned': [
    {
      when: 'a foreign file is in the pool',
      cause: [addWeb('-t file -n n2 --no-start'), writeScript(onDisksOf('n2', 'web1/old.raw'))],
      verify: /has the orphaned file .*old\.raw/,
      action: [remove(onDisksOf('n2', 'web1/old.raw'))],
    },
  ],
  'storage-full': [
    {
      when: "a host's disks fill up",
      lab: { disk_mib: 128 },
      cause: [(lab) => labFull(lab, 'n2')],
      verify: /node n2: has only \d+ MiB free/,
      action: [(lab) => labRoom(lab, 'n2')],
    },
  ],
  'storage-failing': [
    {
      when: 'the storage of a pool is new',
      cause: [
        inLabDirectory('storage pool add --dir $LAB/pools/fast --nodes n2 fast'),
        removeMarkers('n2', 'fast'),
      ],
      verify: /lacks the marker of storage pool fast/,
      advice: /storage pool mark/,
    },
  ],
  'image-lost': untested('It needs the loss of every host that has an image.'),
  'storage-unusable': testedIn('test/hosts/mistakes/shares.test.ts'),
  'pool-nearly-full': testedIn('test/cluster/storage.test.ts'),
  'exclusive-storage-violated': untested('It needs volume groups with exclusive storage.'),
} satisfies Partial<Record<ProblemKind, Row>>;

const of_sites = {
  'site-diverged': testedIn('test/hosts/sites/web-ui.test.ts'),
  'standby-damaged': testedIn('test/hosts/sites/damage.test.ts'),
  'standby-repaired': testedIn('test/hosts/sites/damage.test.ts'),
  'site-unprotected': needs_two_sites,
  'site-unreachable': needs_two_sites,
  'site-conflict': needs_two_sites,
  'site-no-room': needs_two_sites,
  'replication-failed': needs_two_sites,
  'replication-overdue': needs_two_sites,
  'replication-pending': needs_two_sites,
  'standby-not-compared': needs_two_sites,
  'rehearsal-failed': needs_two_sites,
} satisfies Partial<Record<ProblemKind, Row>>;

export const remedies: Readonly<Record<ProblemKind, Row>> = {
  ...of_cluster,
  ...of_nodes,
  ...of_instances,
  ...of_storage,
  ...of_sites,
};

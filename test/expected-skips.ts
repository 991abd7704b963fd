/**
 * The only skips that CI accepts. Each rests on something that .ci/run cannot install. A test that lacks a
 * package does not belong here: add it to scripts/ci/install-basics.sh or to test/plan.ts.
 */

export interface ExpectedSkip {
  readonly path: string;
  /** The exact skip message. A skip with another message still counts as a failure. */
  readonly message: string;
  readonly why: string;
}

export const expected_skips: readonly ExpectedSkip[] = [
  {
    path: 'cli/ovf/descriptor.test.ts',
    message: 'set SKEIN_OVF_TESTDATA to a folder with descriptors and an INDEX.tsv',
    why: 'The descriptors belong to other projects, and no package has them.',
  },
  {
    path: 'scripts/ci/run-file.test.ts',
    message: 'needs root and the cgroup controller cpuacct by itself',
    why: 'Most machines mount only version 2 of cgroups.',
  },
  {
    path: 'src/drivers/hypervisor/kvm/capture/large-disks.test.ts',
    message: 'needs a temporary directory on ext4',
    why: 'The test needs the size limit of ext4, and the machine may have another file system.',
  },
  {
    path: 'src/drivers/hypervisor/kvm/resources/cpu-binding.test.ts',
    message: 'needs qemu-system-x86_64 and two cores',
    why: 'The two processors of a virtual machine may be threads of one core.',
  },
  {
    path: 'src/drivers/storage/root-file-system.test.ts',
    message: 'temporary files are not on a local root file system',
    why: 'The machine may have a file system of its own for temporary files.',
  },
  {
    path: 'src/drivers/network/bridged.test.ts',
    message: 'the bridges of this kernel do not filter VLANs',
    why: 'A kernel may be built without that.',
  },
  {
    path: 'test/hosts/restore-nics.test.ts',
    message: 'the bridges of this kernel do not filter VLANs',
    why: 'A kernel may be built without that.',
  },
  {
    path: 'src/keeper/freezer.test.ts',
    message: 'needs root and a version 2 cgroup hierarchy',
    why: 'The machine may have only version 1, which another test of this file covers.',
  },
];

/** @param message The skip message, or true for a skip without one. */
export function isExpectedSkip(path: string, message: string | boolean): boolean {
  return expected_skips.some((skip) => skip.path === path && skip.message === message);
}

/** Decides which examples of the manual a lab cannot run, and adapts the names in the others to the lab. */
import { poolsDir } from '../../../cli/lab/layout.ts';
import type { Words } from '../../../scripts/docs/examples.ts';
import type { Lab } from '../support.ts';

/** Each pattern is matched against `PAGE: COMMAND`. The first match gives the reason. */
const exclusions: readonly (readonly [reason: string, pattern: RegExp])[] = [
  ['the test of the tutorial runs it', /\/tutorial\.md:|: skein (cluster init|join|setup|launch)\b/],
  [
    'it needs a cluster of Ganeti',
    /\/(migrating-from-ganeti|ganeti-in-place|move-instance)\.md:|\/var\/lib\/ganeti/,
  ],
  ['it needs another hypervisor', /\/import(-\w+)?\.md:|: skein import (proxmox|libvirt|vmware) /],
  ['it needs a second cluster', /\/(second-site|site-lost|cluster-lost)\.md:|: skein (site|replication) /],
  [
    'it needs storage, a switch or a hypervisor that a lab lacks',
    /\/(ceph|drbd|lvm|external-storage|xen)\.md:|=(lvm|openvswitch)\b|\b(ovs|vlan)=| --vg /,
  ],
  [
    'it names another machine or needs one',
    /:\/\/|\.example\.org|: skein (remote|inventory|realm) |grant \S+ group:| alert (target|test)/,
  ],
  [
    'it uses programs, files or devices of this machine',
    /: skein (host|lab|cluster (command|copyfile)|node (fence-test|power|health)) |[ =@]\/(etc|usr|dev|root|var)\/|:exclusive| device pool | --device(-pools)? /,
  ],
  [
    'it needs programs or files that a test of its own provides',
    /tpm|uefi|enroll-certificates|--guest | (browse|extract) |\.ova\b/,
  ],
  [
    'it takes long or needs a rare failure, and has a test of its own',
    /\/(kept-replica|outdated-replica|change-address|shutdown)\.md:|burnin| maintenance (run|status|pause|resume)| --follow$| upgrade --to /,
  ],
  ['it waits for a person', /: skein (watch|top|logs .*-f|instance console \w+|user totp \w+)$/],
  ['it has a placeholder', / [A-Z]{2,}\b|\$/],
];

/** Returns why a lab cannot run an example, or undefined if the example must be run. */
export function whyExcluded(page: string, words: Words): string | undefined {
  return exclusions.find(([, pattern]) => pattern.test(`${page}: ${words.join(' ')}`))?.[0];
}

/**
 * Returns whether an example needs real QEMU guests. Simulated guests have no parameters, media, filters or
 * consoles, and their disks are not resynced.
 */
export const needsQemu = (words: Words): boolean =>
  / (-H|--image|--iso|--boot|console|counters|replace-disks|verify-disks|--secondary-only|--ignore-consistency|modify -t)( |$)/.test(
    words.join(' '),
  );

/**
 * Adapts an example to a lab's hosts, addresses and directory, and shrinks its guests to fit on this machine.
 * No size falls below the instance policy. A test in the quick suite checks the original sizes against that
 * policy.
 */
export function inLab(lab: Lab, [program = '', ...words]: Words): Words {
  const args = words.map((word, at) =>
    word
      .replace(/\bhost(\d)/g, 'n$1')
      .replace(/\b(192\.0\.2|198\.51\.100|203\.0\.113)\./g, '10.77.0.')
      .replace('example.com', 'lab.test')
      .replace('2001:db8:', 'fd77:1:')
      .replace('/srv/nvme', `${poolsDir(lab.dir)}/fast`)
      .replace(/^(~|\/srv|\/mnt)\//, `${lab.dir}/`)
      .replace(/(?<=size=)\d+g|^\d+g$/, (size) =>
        /^(-s|--disk|\d)$/.test(words[at - 1] ?? '') ? '1g' : size,
      )
      .replace(/(?<=^|mem=|memory=)(\d+)g\b/g, (size, gib) =>
        /^(-B|-m|--runtime-memory)$/.test(words[at - 1] ?? '') ? `${128 * Number(gib)}m` : size,
      ),
  );
  // Use a short timeout, because a guest that is still booting ignores the power button, and the command
  // would wait for two minutes.
  if (args[0] === 'instance' && /^(stop|shutdown)$/.test(args[1]!)) args.push('--timeout=1');
  if (args[0] === 'instance' && /^(reboot|move|delete)$/.test(args[1]!)) args.push('--shutdown-timeout=1');
  // `gnt-cluster` and `skein cluster` have the same commands.
  return program === 'skein' ? args : [program.replace('gnt-', ''), ...args];
}

/** Which examples a lab cannot run, and what stands for the names of the others. */
import type { Words } from '../../../scripts/docs/examples.ts';
import type { Lab } from '../support.ts';

/** The pattern is tried on the page's path, a colon, and the command. The first match counts. */
const exclusions: readonly (readonly [reason: string, pattern: RegExp])[] = [
  ['the test of the tutorial runs it', /\/tutorial\.md:|: skein (cluster init|join) /],
  ['it needs a cluster of Ganeti', /\/migrating-from-ganeti\.md:|\/var\/lib\/ganeti/],
  ['it needs a second cluster', /\/(second-site|site-lost|cluster-lost)\.md:|: skein (site|replication) /],
  [
    'it needs storage, a switch or a hypervisor that a lab lacks',
    /\/(ceph|drbd|lvm|external-storage|xen)\.md:|=(lvm|openvswitch)\b|\b(ovs|vlan)=/,
  ],
  [
    'it names another machine or needs one',
    /:\/\/|\.example\.org|: skein (remote|inventory|realm) |grant \S+ group:| alert (target|test)/,
  ],
  [
    'it uses programs, files or devices of this machine',
    /: skein (host|lab|cluster (command|copyfile)|node (fence-test|power)) |[ =@]\/(etc|usr|dev|root|var)\/|:exclusive/,
  ],
  [
    'it needs programs or files that a test of its own provides',
    /tpm|uefi|--guest | (browse|extract) |\.ova\b/,
  ],
  [
    'it takes long or needs a rare failure, and has a test of its own',
    /\/(kept-replica|outdated-replica|change-address|shutdown)\.md:|burnin| maintenance (run|status|pause|resume)| --follow$| upgrade --to /,
  ],
  ['it waits for a person', /: skein (watch|top|logs .*-f|instance console \w+|user totp \w+)$/],
  ['it has a placeholder', / [A-Z]{2,}\b|\$/],
];

/** Why a lab cannot run an example; undefined if it must. */
export function whyExcluded(page: string, words: Words): string | undefined {
  return exclusions.find(([, pattern]) => pattern.test(`${page}: ${words.join(' ')}`))?.[0];
}

/** Simulated guests have no parameters, media, filters or consoles, and their disks are not resynced. */
export const needsQemu = (words: Words): boolean =>
  / (-H|--image|--iso|--boot|console|counters|replace-disks|verify-disks|--secondary-only|--ignore-consistency|modify -t)( |$)/.test(
    words.join(' '),
  );

/**
 * An example as it runs in a lab: with the lab's hosts, addresses and directory, and with guests that fit on
 * this machine. No size falls below the instance policy, and the quick test compares the written sizes with
 * it.
 */
export function inLab(lab: Lab, [program = '', ...words]: Words): Words {
  const args = words.map((word, at) =>
    word
      .replace(/\bhost(\d)/g, 'n$1')
      .replace(/\b(192\.0\.2|198\.51\.100|203\.0\.113)\./g, '10.77.0.')
      .replace('example.com', 'lab.test')
      .replace('2001:db8:', 'fd77:1:')
      .replace(/^(~|\/srv|\/mnt)\//, `${lab.dir}/`)
      .replace(/(?<=size=)\d+g|^\d+g$/, (size) =>
        /^(-s|--disk|\d)$/.test(words[at - 1] ?? '') ? '1g' : size,
      )
      .replace(/(?<=^|mem=|memory=)(\d+)g\b/g, (size, gib) =>
        /^(-B|-m|--runtime-memory)$/.test(words[at - 1] ?? '') ? `${128 * Number(gib)}m` : size,
      ),
  );
  // A guest that is still booting does not answer the power button, and two minutes would pass.
  if (args[0] === 'instance' && /^(stop|shutdown)$/.test(args[1]!)) args.push('--timeout=1');
  if (args[0] === 'instance' && /^(reboot|move|delete)$/.test(args[1]!)) args.push('--shutdown-timeout=1');
  // `gnt-cluster` and `skein cluster` have the same commands.
  return program === 'skein' ? args : [program.replace('gnt-', ''), ...args];
}

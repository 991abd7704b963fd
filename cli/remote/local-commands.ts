/**
 * The commands that must run on a host of the cluster and cannot use the remote API, each with the reason.
 * The name of a command group covers all of its commands.
 */

const as_root = 'the remote API has no shell or file transfer for the hosts';
const own_host = 'it acts on the host on which it runs';
const takes_over = 'it takes over files and volumes of the hosts';
const ends_api = 'it interrupts the remote API';

export const local_commands: Readonly<Record<string, string>> = {
  'cluster burnin': 'it prepares files on its host, and can disconnect nodes',
  'cluster command': as_root,
  'cluster copyfile': as_root,
  'cluster destroy': ends_api,
  'cluster init': own_host,
  'cluster recover': 'it works without a quorum, when no credentials can be checked',
  'cluster renew-crypto': 'it replaces the keys that remote clients trust',
  'cluster renumber': ends_api,
  'cluster shutdown': ends_api,
  'host check': own_host,
  'import ganeti': takes_over,
  'import undo': takes_over,
  'instance export': 'it packs files that are on a host',
  join: own_host,
  'node leave': own_host,
  'node prepare-shutdown': own_host,
  setup: own_host,
  'node restricted-command': as_root,
};

/**
 * Returns the reason why a command must run on a host, or undefined if it can use the remote API.
 * @param called the program's name and the words of the command
 */
export function whyLocal(called: readonly string[]): string | undefined {
  const line = `${called.join(' ').replace(/^(skein |gnt-)/, '')} `;
  return Object.entries(local_commands).find(([words]) => line.startsWith(`${words} `))?.[1];
}

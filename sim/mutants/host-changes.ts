/**
 * Mutants (deliberate bugs that a simulator must detect) in the handling of new addresses and reinstalled
 * hosts.
 */
import type { Edit, Mutant } from './mutant.ts';

const reinstall = 'src/config/nodes/apply-reinstall.ts';

const mutant = (name: string, danger: string, scenario: string, ...edits: readonly Edit[]): Mutant => ({
  name,
  danger,
  scenario,
  edits,
  simulator: 'scenarios',
});

export const host_change_mutants: readonly Mutant[] = [
  mutant(
    'new-addresses-not-tried',
    'Renumbered hosts never find each other, and need a recovery.',
    'all-hosts-renumbered',
    {
      file: 'src/node/cluster/membership/methods.ts',
      find: 'deps.directory.tryAddresses(peers);',
      replace: '',
    },
  ),
  mutant(
    'mesh-address-not-moved',
    'A node has a new primary IP, but is still dialled at the old one.',
    'drbd-host-gets-new-address',
    {
      file: 'src/config/nodes/node-addresses.ts',
      find: 'addresses: [...new Set(addresses)],',
      replace: 'addresses: node.addresses,',
    },
  ),
  mutant(
    'secondary-ip-not-moved',
    'Disks are still replicated to the address that the host had before.',
    'drbd-host-gets-new-address',
    {
      file: 'src/config/nodes/node-addresses.ts',
      find: '(follows(node.secondary_ip) ? ip : node.secondary_ip)',
      replace: 'node.secondary_ip',
    },
  ),
  mutant(
    'addresses-not-vacated',
    'Nodes that have exchanged their addresses cannot be renumbered.',
    'all-hosts-renumbered',
    {
      file: 'src/node/cluster/membership/renumber.ts',
      find: 'taken.has(node.primary_ip)',
      replace: 'taken.has(node.uuid)',
    },
  ),
  mutant(
    'place-taken-unconfirmed',
    'A host takes the place of a node whose guests may still be running.',
    'reinstalled-host-keeps-disks',
    { file: reinstall, find: 'if (node.word?.boot !== node.boot)', replace: 'if (node.boot < 0)' },
    {
      file: 'src/node/cluster/leader/propose-join.ts',
      find: "kind !== 'word' && kind !== 'power'",
      replace: 'kind === undefined',
    },
  ),
  mutant(
    'epochs-inherited',
    'A reinstalled host starts a guest under an epoch that its former system has used.',
    'reinstalled-host-keeps-disks',
    { file: reinstall, find: '{ ...copy, boot: earlier_boot }', replace: 'copy' },
  ),
  mutant(
    'vote-inherited',
    'A reinstalled host is a voter again, although it has forgotten its votes and its log.',
    'reinstalled-host-keeps-disks',
    {
      file: 'src/config/nodes/apply-join.ts',
      find: '    member: meta.next_member,\n',
      replace: '    member: replaced?.member ?? meta.next_member,\n',
    },
    {
      file: 'src/config/nodes/apply-join.ts',
      find: 'member: meta.next_member, ...name }',
      replace: 'member: replaced?.member ?? meta.next_member, ...name }',
    },
  ),
  mutant(
    'reinstalled-primary-trusted',
    'A guest starts on a reinstalled host whose replica has lost its content.',
    'reinstalled-host-lost-replicas',
    {
      file: reinstall,
      find: 'if (secondary === undefined ||',
      replace: 'if (secondary === undefined || time > 0 ||',
    },
  ),
  mutant(
    'reinstalled-secondary-trusted',
    'A replica on a reinstalled host counts as in sync without a resync.',
    'reinstalled-host-lost-replicas',
    { file: reinstall, find: 'is_dispensable ? [owner.uuid] : known.in_sync', replace: 'known.in_sync' },
  ),
  mutant(
    'last-replica-distrusted',
    'The last replica of an instance is marked out of sync because its host was reinstalled.',
    'reinstalled-host-has-last-replica',
    { file: reinstall, find: ' && isUsable(owner) && ', replace: ' && ' },
  ),
];

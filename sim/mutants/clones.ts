/**
 * Mutants (deliberate bugs that a simulator must detect) in the rules that distinguish a rebooted host from a
 * clone of it.
 */
import type { Edit, Mutant } from './mutant.ts';

const admission = 'src/node/cluster/membership/host-admission.ts';
const evidence = 'src/node/cluster/ha/evidence.ts';

const mutant = (name: string, danger: string, scenario: string, ...edits: readonly Edit[]): Mutant => ({
  name,
  danger,
  scenario,
  edits,
  simulator: 'scenarios',
});

export const clone_mutants: readonly Mutant[] = [
  mutant(
    'copy-displaces-original',
    "A copy takes over the original's connections, and votes in its place.",
    'clone-of-running-host',
    { file: admission, find: "? 'replace' : 'refuse';", replace: "? 'replace' : 'replace';" },
  ),
  mutant(
    'other-machine-admitted',
    'Another machine votes for a node whose own machine may still be running.',
    'disks-in-new-machine',
    {
      file: admission,
      find: "if (recorded === 'other-machine' && ownMatch() !== 'other-machine') return 'refuse';",
      replace: '',
    },
  ),
  mutant(
    'copy-admitted-in-a-gap',
    "A copy without an identity gets in while the original's agent restarts.",
    'clone-without-identity',
    { file: admission, find: 'if (is_at_home || isLost(node)', replace: "if (ip !== '' || isLost(node)" },
  ),
  mutant(
    'copy-forgotten',
    'A copy that has run beside the original takes its place when the original fails.',
    'clone-without-identity',
    { file: admission, find: 'earlier_refusal?.ran_beside_original === true', replace: 'false' },
  ),
  mutant(
    'copied-identity-trusted',
    'A copy of a virtual machine with the same identity displaces the original.',
    'clone-with-same-identity',
    {
      file: admission,
      find: "beside === 'same-machine' && (is_at_home ||",
      replace: "beside === 'same-machine' && (ip !== '' ||",
    },
  ),
  mutant(
    'confirmation-ignored-by-mesh',
    'A host whose disks were moved to new hardware never gets back in.',
    'disks-in-new-machine',
    { file: admission, find: 'if (isConfirmedOff(node) || claim', replace: 'if (claim' },
  ),
  mutant(
    'missed-change-of-machine',
    'A node that was down during a change of hardware refuses the new machine for ever.',
    'new-machine-leads',
    { file: admission, find: ' || claim.rightful_boot > node.boot) return', replace: ') return' },
  ),
  mutant(
    'moved-cluster-has-no-quorum',
    'A cluster on new hardware cannot record any confirmation.',
    'cluster-in-new-machines',
    {
      file: admission,
      find: " && ownMatch() !== 'other-machine') return 'refuse'",
      replace: ") return 'refuse'",
    },
  ),
  mutant(
    'other-machine-gets-lease',
    'A copy starts the guests that still run on the original.',
    'clone-of-only-voter',
    { file: evidence, find: "if (match === 'other-machine')", replace: 'if (node.boot < 0)' },
  ),
  mutant(
    'unproven-boot-counts-at-once',
    'A host without an identity starts guests while its earlier boot may hold a lease.',
    'reboot-without-identity',
    { file: evidence, find: 'view.nodes.length === 1 ||', replace: 'view.nodes.length >= 1 ||' },
  ),
  mutant(
    'same-machine-waits',
    'Every ordinary reboot waits for the failover timeout.',
    'clone-of-running-host',
    { file: 'src/config/nodes/machine.ts', find: "return 'same-machine';", replace: "return 'unproven';" },
  ),
  mutant(
    'waiting-boot-declared-lost',
    'A rebooted host without an identity is declared lost just before its boot counts.',
    'cold-start-without-identity',
    { file: evidence, find: 'if (hasWaitingBoot(view, node_uuid)) return null;', replace: '' },
  ),
  mutant(
    'waiting-boots-are-a-mass-failure',
    'After a cold start without identities, failover is on hold.',
    'cold-start-without-identity-and-one-host',
    { file: 'src/node/cluster/ha/observe.ts', find: '!hasWaitingBoot(view, node.uuid) &&', replace: '' },
  ),
  mutant(
    'machine-not-recorded',
    "After a reboot the node's machine is unknown, and a copy is believed.",
    'clone-of-cut-off-host',
    { file: 'src/node/cluster/ha/node-duties.ts', find: '...(machine && { machine }),', replace: '' },
  ),
  mutant('copy-takes-master-ip', 'A copy of the only voter takes the master IP.', 'clone-of-only-voter', {
    file: 'src/node/start/leadership.ts',
    find: 'if (deps.admission.isOnOtherMachine()) return null;',
    replace: '',
  }),
];

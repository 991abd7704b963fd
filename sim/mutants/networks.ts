/**
 * Mutants (deliberate bugs that a simulator must detect) in the connections between agents: the use of a
 * second network, and calls that are relayed through a peer (docs/internals/mesh.md).
 */
import type { Mutant } from './mutant.ts';

export const network_mutants: readonly Mutant[] = [
  {
    name: 'silent-network-is-used-until-its-timeout',
    danger: 'One failed switch pauses guests, although their hosts reach each other over the second network.',
    simulator: 'scenarios',
    scenario: 'one-of-two-networks-fails',
    edits: [
      {
        file: 'src/mesh/network-choice.ts',
        find: 'test.answers += 1;',
        replace: '',
      },
    ],
  },
  {
    name: 'copy-admitted-beside-the-other-network',
    danger:
      'A copy of a host takes the place of its original, which is connected on the secondary network only.',
    simulator: 'scenarios',
    scenario: 'clone-while-primary-network-fails',
    edits: [
      {
        file: 'src/mesh/peer-link.ts',
        find: 'const [current] = sessions;',
        replace: 'const current = this.#current;',
      },
    ],
  },
  {
    name: 'steps-are-not-relayed',
    danger: 'Jobs hang on a node that the leader reaches only through a peer.',
    simulator: 'scenarios',
    scenario: 'commands-through-a-peer',
    edits: [
      {
        file: 'src/node/cluster/leader/methods.ts',
        find: 'if (member !== from) mesh.setRelay(member, from, relayMs(grant));',
        replace: '',
      },
    ],
  },
];

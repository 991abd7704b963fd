/**
 * Ganeti's OP_NODE_ADD, which is always refused with instructions. In Skein, a node joins with a one-time
 * token, by a command on its own host.
 */
import { type Opcode, OpError } from '../../types.ts';

export const nodeAdd: Opcode<never> = {
  id: 'OP_NODE_ADD',
  version: 1,
  rights: 'internal',
  parse() {
    throw new OpError(
      'OpPrereqError',
      'OP_NODE_ADD is not supported: nodes join with a token. Run skein node add on any node, then run the command that it prints on the new host',
      'wrong_input',
    );
  },
  summary: () => 'NODE_ADD',
  locks: () => [],
  run: () => Promise.reject(new OpError('OpPrereqError', 'OP_NODE_ADD is not supported', 'wrong_input')),
};

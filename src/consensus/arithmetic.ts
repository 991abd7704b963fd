/**
 * Re-exports the pure functions for quorums and membership changes. They serve code outside the Raft core
 * that counts votes or plans changes: the conformance tests, the code that chooses voters, and
 * `cluster verify`.
 */
export {
  configurationOf,
  decodeConfiguration,
  empty_configuration,
  encodeConfiguration,
  isJoint,
  isVoter,
  membersOf,
} from './core/configuration.ts';
export { type ChangeResult, enterJoint, leaveJoint, planChange, simpleChange } from './core/membership.ts';
export { majorityReached, majorityVote, quorumReached, quorumVote, type VoteResult } from './core/quorum.ts';
export { InvariantError } from './invariant.ts';

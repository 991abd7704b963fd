/**
 * The pure arithmetic of consensus, for those outside who count votes or plan changes: conformance tests, the
 * decider that chooses voters, `cluster verify`. Everything here is a function of its arguments.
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

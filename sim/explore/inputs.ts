/**
 * The inputs that one Raft member can get in the model checker, and their text form. A trace is a list of
 * these texts, and a replay looks them up. There is no input for losing a message, because a message that is
 * never delivered is lost.
 */
import type { MemberChange, MemberId, Message } from '../../src/consensus/types.ts';
import { messageText } from './names.ts';

export type Input =
  /** The member's election timeout expires, so it starts an election. */
  | { readonly type: 'timeout' }
  /**
   * The base election timeout passes without a message from the leader, but the member's own longer timeout
   * does not.
   */
  | { readonly type: 'silence' }
  /** A heartbeat interval passes at the leader. This also ages its last contact with each of the others. */
  | { readonly type: 'heartbeat' }
  | { readonly type: 'deliver'; readonly message: Message }
  /** The oldest write that is under way becomes durable. */
  | { readonly type: 'sync' }
  /**
   * The member crashes and restarts. The oldest `kept` pending writes have reached the disk without being
   * confirmed, and the others are lost.
   */
  | { readonly type: 'crash'; readonly kept: number }
  | { readonly type: 'propose'; readonly payload: string }
  | { readonly type: 'apply' }
  | { readonly type: 'transfer'; readonly to: MemberId }
  | { readonly type: 'change'; readonly changes: readonly MemberChange[] }
  | { readonly type: 'read'; readonly context: number };

export function inputText(input: Input): string {
  switch (input.type) {
    case 'deliver':
      return messageText(input.message);
    case 'crash':
      return `crash kept ${input.kept}`;
    case 'propose':
      return `propose ${input.payload}`;
    case 'transfer':
      return `transfer to @${input.to}`;
    case 'change':
      return `change ${input.changes.map(({ type, id }) => `${type} @${id}`).join(', ')}`;
    case 'read':
      return `read ${input.context}`;
    default:
      return input.type;
  }
}

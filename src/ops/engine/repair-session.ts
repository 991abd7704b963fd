/**
 * The session (the job engine's handle for proposing Raft log entries) in which automatic repairs, that is
 * failovers and restarts, run. The loss of a host causes many such jobs, and they all take the same steps.
 * This session therefore batches their commands into shared Raft log entries. Each repair remains a separate
 * job.
 *
 * A command that waits for its batch is as safe as a command that is slow to commit: if the renewal of a
 * node's lease was blocked for it, the block stays until the command is applied or refused.
 */
import type { Command } from '../../config/commands.ts';
import { cluster_key } from '../../config/keys.ts';
import type { OpsPorts } from '../types.ts';
import type { Applied, Session } from './session.ts';
import { createSharedEntries } from './shared-entries.ts';

/**
 * The number of running repairs from which commands are batched. With fewer, the saving is not worth the
 * wait.
 */
const min_repairs_to_batch = 4;
/**
 * How long a command waits for the commands of slower repairs, for each node of the cluster. The cost of an
 * entry grows with the number of nodes.
 */
const wait_per_node_ms = 2;
const longest_wait_ms = 400;
const longest_rest_in_leases = 0.3;
/**
 * Limits the concurrent guest starts on one node. Placement may choose one empty node for many guests, whose
 * starts would then slow each other down until they time out.
 */
export const most_starts_on_node = 8;

function withLimitedStarts(session: Session): OpsPorts {
  const { ports } = session;
  const starting = new Map<string, number>();
  function takeTurn(node: string): boolean {
    const count = starting.get(node) ?? 0;
    if (count < most_starts_on_node) starting.set(node, count + 1);
    return count < most_starts_on_node;
  }
  const start: OpsPorts['call'] = async (node, ...rest) => {
    // This wait needs no timeout, because the running starts have their own.
    if (!takeTurn(node)) await session.until(() => takeTurn(node), Number.POSITIVE_INFINITY);
    try {
      return await ports.call(node, ...rest);
    } finally {
      starting.set(node, starting.get(node)! - 1);
    }
  };
  return {
    ...ports,
    call: (node, key, index, verb, ...rest) =>
      verb === 'instance.start'
        ? start(node, key, index, verb, ...rest)
        : ports.call(node, key, index, verb, ...rest),
  };
}

/** @param running Returns the number of jobs that use the returned session. */
export function createRepairSession(session: Session, running: () => number): Session {
  const { ports } = session;
  const entries = createSharedEntries(session.propose, () => ports.state.count('nodes'));
  let cancelWait: (() => void) | null = null;
  let resting: Promise<void> | null = null;

  function flush(): void {
    cancelWait?.();
    cancelWait = null;
    entries.flush();
  }

  /**
   * Lets overloaded nodes catch up. The wait is bounded, so that repair continues if the load has another
   * cause.
   */
  async function rest(): Promise<void> {
    const lease_ms = ports.state.get('cluster', cluster_key)?.ha.lease_ms ?? 0;
    await session.until(() => !ports.isOverloaded?.(), longest_rest_in_leases * lease_ms);
    resting = null;
  }

  function propose(command: Command): Promise<Applied> {
    if (running() < min_repairs_to_batch && entries.waiting === 0) return session.propose(command);
    if (ports.isOverloaded?.()) resting ??= rest();
    return resting === null ? share(command) : resting.then(() => share(command));
  }

  function share(command: Command): Promise<Applied> {
    const applied = entries.add(command);
    const wait_ms = Math.min(longest_wait_ms, wait_per_node_ms * ports.state.count('nodes'));
    if (entries.waiting === 0) flush();
    else if (entries.waiting === running()) queueMicrotask(flush);
    else cancelWait ??= ports.after(wait_ms, flush);
    return applied;
  }

  return {
    ...session,
    get live() {
      return session.live;
    },
    ports: withLimitedStarts(session),
    propose,
  };
}

/**
 * Checks, during an import from Ganeti, that the guests would start under Skein while they still run under
 * Ganeti. It asks each instance's node whether its storage directory is ready and QEMU accepts its command
 * line.
 */
import type { PendingGuest } from '../../../src/ganeti/planning.ts';
import type { Session } from '../../runtime/session.ts';

const timeout_ms = 60_000;

export interface CheckedGuests {
  /** Names of the instances that would not start. */
  readonly refused: ReadonlySet<string>;
  /** Messages for standard error: the problems that were found, and what could not be checked. */
  readonly lines: readonly string[];
}

/**
 * Checks whether the guests would start. The nodes are checked in parallel, and each node checks one instance
 * at a time.
 */
export async function checkGuests(session: Session, guests: readonly PendingGuest[]): Promise<CheckedGuests> {
  const refused = new Set<string>();
  const lines: string[] = [];
  const checkNode = async (on_node: readonly PendingGuest[]): Promise<void> => {
    for (const [at, { name, node }] of on_node.entries()) {
      try {
        const { problem, unchecked } = await session.call(
          'instance.dry-start',
          { instance: name },
          { timeout_ms },
        );
        lines.push(...unchecked.map((text) => `warning: ${name}: ${text}`));
        if (problem === null) continue;
        refused.add(name);
        lines.push(`${name} would not start on ${node}: ${problem}`);
      } catch (error) {
        const missing = (error as { code?: string }).code === 'not-found';
        const which = missing || at === on_node.length - 1 ? name : `${on_node.length - at} instances`;
        const why = missing ? 'it is not imported yet (--yes)' : (error as Error).message;
        lines.push(`warning: ${which} on ${node} could not be checked with QEMU: ${why}`);
        // Skip the node's remaining instances. A node that does not answer would cost a timeout for each of
        // them.
        if (!missing) return;
      }
    }
  };
  await Promise.all([...Map.groupBy(guests, ({ node }) => node).values()].map(checkNode));
  return { refused, lines };
}

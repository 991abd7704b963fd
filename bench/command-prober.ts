/**
 * Measures how soon a command commits again after a fault. Every 10 ms it submits a no-op job to each of the
 * given nodes, without waiting for earlier jobs. It uses one connection per node.
 */
import type { LabNode } from '../cli/lab/lab.ts';
import { type ApiClient, connectApi } from '../src/node/services/api/api-client.ts';
import { nowMs, until } from './clock.ts';
import { submitNoop } from './skein-lab.ts';

const every_ms = 10;
/**
 * The limit of pending calls per connection, because an agent accepts 64 at a time. Skipping further calls is
 * harmless, since the pending ones were also sent after the fault.
 */
const max_waiting = 60;

export interface CommandProber {
  /** Starts sending commands, and resolves to the time at which the first of them committed. */
  firstCommit(timeout_ms: number): Promise<number>;
  end(): void;
}

/** Connects before the fault, so that only the cluster's time is measured. */
export async function openCommandProber(
  nodes: readonly LabNode[],
  deadline_ms: number,
): Promise<CommandProber> {
  const clients: readonly ApiClient[] = await Promise.all(nodes.map((node) => connectApi(node.socket)));
  let timer: NodeJS.Timeout | null = null;
  const waiting = new Map<ApiClient, number>();
  const failures = new Map<string, number>();
  let first_ms: number | null = null;

  function send(client: ApiClient): void {
    const others = waiting.get(client) ?? 0;
    if (others >= max_waiting) return;
    waiting.set(client, others + 1);
    submitNoop(client, deadline_ms)
      .then(() => {
        first_ms ??= nowMs();
      })
      .catch((error: Error) => failures.set(error.message, (failures.get(error.message) ?? 0) + 1))
      .finally(() => {
        waiting.set(client, (waiting.get(client) ?? 1) - 1);
      });
  }
  const end = (): void => {
    if (timer) clearInterval(timer);
    timer = null;
    for (const client of clients) client.close();
  };
  return {
    async firstCommit(timeout_ms) {
      const round = (): void => {
        if (first_ms === null) for (const client of clients) send(client);
      };
      timer = setInterval(round, every_ms);
      round();
      try {
        return await until('a command to commit', timeout_ms, 1, () => first_ms);
      } catch (error) {
        throw new Error(`${(error as Error).message}; errors: ${JSON.stringify([...failures])}`);
      }
    },
    end,
  };
}

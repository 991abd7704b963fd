/**
 * A QEMU monitor connection that is opened before a post-copy migration begins and kept until it is over.
 * QEMU's main loop may wait for a memory page that a broken connection to the source does not deliver. A new
 * monitor connection cannot be negotiated then, but one that is already open still takes the out-of-band
 * commands that recover the migration. It uses the guest's second monitor, so the first stays free.
 */
import type { GuestFiles } from './guest-directory.ts';
import { command_timeout_ms } from './guest-monitor.ts';
import { connectQmp, type QmpClient } from './qmp.ts';

export interface RescueMonitors {
  /**
   * Returns the open connection. If there is none, as after a restart of the agent, it opens a new
   * connection.
   */
  hold(files: GuestFiles): Promise<QmpClient>;
  release(files: GuestFiles): void;
}

export function createRescueMonitors(): RescueMonitors {
  const held = new Map<string, Promise<QmpClient>>();
  return {
    hold({ reset_qmp: path }) {
      const known = held.get(path);
      if (known !== undefined) return known;
      const client = connectQmp(path, { timeout_ms: command_timeout_ms });
      held.set(path, client);
      const forget = () => held.get(path) === client && held.delete(path);
      client.then(({ closed }) => closed).then(forget, forget);
      return client;
    },
    release({ reset_qmp: path }) {
      held.get(path)?.then(
        (client) => client.close(),
        () => undefined,
      );
      held.delete(path);
    },
  };
}

/**
 * Runs shell commands and writes files on this host at the request of an administrator on another node. Only
 * nodes of this cluster can connect through the mesh (the network between the nodes), and they forward such
 * requests only for root (docs/reference/hooks.md).
 */
import type { CommandDriver } from '../../../drivers/commands/types.ts';
import type { Env } from '../../../runtime/env.ts';
import type { Mesh } from '../../base/typed-mesh.ts';

export interface CommandServerDeps {
  readonly env: Pick<Env, 'log'>;
  readonly mesh: Pick<Mesh, 'handle'>;
  readonly driver: CommandDriver;
  /** False if the administrator has disabled remote commands and file copies on this host. */
  readonly allowed: boolean;
}

/** The limit on concurrent commands. More would take resources away from the host's real work. */
const max_running = 8;

export function serveCommands({ env, mesh, driver, allowed }: CommandServerDeps): void {
  let running = 0;

  function check(): void {
    if (allowed) return;
    const why = 'remote commands and file copies are disabled on this host (SKEIN_REMOTE_COMMANDS=no)';
    throw Object.assign(new Error(why), { code: 'denied' });
  }

  mesh.handle('command.run', async (from, { command, timeout_ms }, { signal }) => {
    check();
    if (running >= max_running)
      throw Object.assign(new Error(`${running} commands are already running on this host`), {
        code: 'busy',
      });
    running += 1;
    env.log('info', 'running a command for another node', { from, command: command.slice(0, 200) });
    try {
      return await driver.shell(command, timeout_ms, signal);
    } finally {
      running -= 1;
    }
  });

  mesh.handle('file.put', async (from, part) => {
    check();
    if (part.offset === 0) env.log('info', 'receiving a file from another node', { from, path: part.path });
    await driver.writePart(part);
    return null;
  });
}

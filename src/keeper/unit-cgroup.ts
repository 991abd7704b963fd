/**
 * Finds the cgroup of the systemd service whose main process is this keeper, the supervisor that starts the
 * guests. Only with `Delegate=yes` does systemd leave the cgroups below it alone. In any other unit it may
 * move their processes, which could then no longer be frozen together.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { basename } from 'node:path';

const systemctl_timeout_ms = 10_000;

/**
 * Returns the service's cgroup, relative to the root of the version 2 hierarchy. It returns null if this is
 * not the main process of a service with `Delegate=yes`, or if that cannot be determined.
 */
export function delegatedCgroup(): string | null {
  try {
    const path = /^0::(\/.+\.service)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1];
    if (path === undefined) return null;
    const properties = execFileSync(
      'systemctl',
      ['show', '--property=Delegate,MainPID', '--', basename(path)],
      {
        encoding: 'utf8',
        timeout: systemctl_timeout_ms,
        stdio: ['ignore', 'pipe', 'ignore'],
      },
    ).split('\n');
    // A test cluster that another service started is in that service's cgroup too, but is not its main
    // process.
    return properties.includes('Delegate=yes') && properties.includes(`MainPID=${process.pid}`) ? path : null;
  } catch {
    // On any error, the guests' cgroups go to the root of the hierarchy, where they can be frozen and killed
    // just as well. The keeper logs which place it uses.
    return null;
  }
}

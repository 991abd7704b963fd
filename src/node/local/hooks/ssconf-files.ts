/**
 * Maintains Ganeti's `ssconf_*` files in `ssconf/` under the run directory. These text files give scripts
 * facts about the cluster, such as its nodes and its master. The files reflect this node's state, and Skein
 * itself never reads them. A reboot deletes them, so they never describe a cluster with which this host has
 * had no contact since it booted.
 */
import { mkdir, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { cluster_key } from '../../../config/keys.ts';
import { startTask, type Task } from '../../../runtime/task.ts';
import type { Member } from '../../base/member-types.ts';
import { ssconfOf } from './ssconf.ts';

/** The minimum pause between two updates, because a busy cluster changes many times a second. */
const pause_ms = 500;
/**
 * An update costs more in a large cluster, so the pause is at least this long for each node and each
 * instance.
 */
const pause_for_each_ms = { node: 80, instance: 1 };
const retry_ms = 30_000;

export const ssconfDir = (run_dir: string): string => join(run_dir, 'ssconf');

/** Removes the files. It is called on a host that is not in a cluster. */
export const removeSsconf = (run_dir: string): Promise<void> =>
  rm(ssconfDir(run_dir), { recursive: true, force: true });

/** @returns A function that stops the updates. */
export function keepSsconf(member: Member): () => void {
  const { env, state, replica, options } = member;
  const dir = ssconfDir(options.run_dir);
  let written: Readonly<Record<string, string>> = {};
  /** The values from which the files were last generated. */
  let sources: readonly unknown[] = [];
  /** The cached list of instance names. It is rebuilt only when an instance has changed. */
  let names: { readonly of: unknown; readonly text: string } | null = null;
  let master = '';
  let changed = false;

  async function write(): Promise<void> {
    // While there is no leader, the previous leader stays listed as the master.
    const leader = replica.status().leader;
    master = state.list('nodes').find((node) => node.member === leader)?.name ?? master;
    const of = state.list('instances');
    if (names?.of !== of) names = { of, text: of.map(({ name }) => name).join('\n') };
    const now = [
      master,
      state.get('cluster', cluster_key),
      ...(['groups', 'nodes', 'networks'] as const).map((table) => state.list(table)),
      names.text,
    ];
    // Most changes concern jobs, or instances that keep their names, and do not affect the files.
    if (now.length === sources.length && now.every((source, at) => source === sources[at])) return;
    const wanted = ssconfOf(state, master);
    await mkdir(dir, { recursive: true, mode: 0o755 });
    for (const [name, text] of Object.entries(wanted)) {
      if (written[name] === text) continue;
      const path = join(dir, `ssconf_${name}`);
      await writeFile(`${path}.new`, text, { mode: 0o644 });
      await rename(`${path}.new`, path);
      written = { ...written, [name]: text };
    }
    sources = now;
  }

  const pauseMs = (): number =>
    Math.max(
      pause_ms,
      pause_for_each_ms.node * state.count('nodes') + pause_for_each_ms.instance * state.count('instances'),
    );
  const task: Task = startTask(env, 'ssconf-files', {
    retry_ms,
    on_failure: ['warn', 'cannot update the ssconf files'],
    run() {
      if (!changed && task.failures() === 0) return null;
      changed = false;
      return write().then(pauseMs);
    },
  });

  function wake(): void {
    changed = true;
    if (task.isIdle()) task.wake();
  }

  const offApplied = member.onApplied(wake);
  const offRole = replica.on('role', wake);
  wake();
  return () => {
    task.stop();
    offApplied();
    offRole();
  };
}

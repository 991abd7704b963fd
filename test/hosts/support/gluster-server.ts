/** Debian's Gluster server with the volume gv0, in mount and PID namespaces of its own. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findProgram } from '../../../src/drivers/process/program-path.ts';
import { type CleanUp, waitUntil } from '../../cluster/support.ts';

export async function whyNoGluster(): Promise<string | false> {
  if (process.getuid?.() !== 0 || !fs.existsSync('/dev/fuse')) return 'needs root and FUSE';
  return (await findProgram('glusterd')) === null && 'needs glusterd: apt-get install glusterfs-server';
}

/**
 * Resolves to the directory of the volume's only brick.
 * @param namespace an existing network namespace, which has `address`
 */
export async function startGluster(t: CleanUp, namespace: string, address: string): Promise<string> {
  const directory = fs.mkdtempSync(join(tmpdir(), 'skein-gluster-'));
  const script = `
    for each in /run /var/lib/glusterd /var/log/glusterfs; do mount -t tmpfs tmpfs $each; done
    glusterd
    gluster --mode=script volume create gv0 ${address}:${directory}/brick force
    gluster --mode=script volume start gv0
    touch ${directory}/started
    exec sleep infinity`;
  const confined = ['--pdeathsig', 'KILL', 'unshare', '--mount', '--pid', '--mount-proc', '--kill-child'];
  const server = spawn(
    'nsenter',
    [`--net=/run/netns/${namespace}`, 'setpriv', ...confined, 'sh', '-ec', script],
    {
      stdio: ['ignore', 'ignore', 'inherit'],
    },
  );
  const ended = once(server, 'exit');
  t.after(async () => {
    server.kill('SIGKILL');
    await ended;
    fs.rmSync(directory, { recursive: true, maxRetries: 5 });
  });
  await waitUntil(() => server.exitCode !== null || fs.existsSync(join(directory, 'started')), 'glusterd');
  if (server.exitCode !== null) throw new Error('the Gluster server did not start');
  return join(directory, 'brick');
}

/** Creates a network namespace in which `address` is local. */
export function addNamespace(t: CleanUp, address: string): string {
  const name = `skein-gluster-${process.pid}`;
  const ip = (line: string) => execFileSync('ip', line.split(' '), { timeout: 30_000 });
  ip(`netns add ${name}`);
  t.after(async () => void ip(`netns delete ${name}`));
  ip(`-n ${name} link set lo up`);
  ip(`-n ${name} address add ${address}/32 dev lo`);
  return name;
}

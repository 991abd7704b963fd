/** A real OpenSSH server on a loopback port, with its own keys and its own client configuration. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '../../../src/drivers/hypervisor/kvm/migration/migration-disks.ts';
import { waitUntil } from '../../cluster/support.ts';

export interface SshServer extends AsyncDisposable {
  readonly destination: string;
  /** Has a PATH whose `ssh` knows this server. */
  readonly env: Record<string, string>;
}

export interface SshServerOptions {
  /** The host's name in the client configuration. */
  readonly name?: string;
  /** Variables for each login, such as a PATH. */
  readonly login_env?: Readonly<Record<string, string>>;
  /** A script that runs first in the server's mount and PID namespaces. Its daemons end with the server. */
  readonly setup?: string;
}

function writeConfiguration(home: string, name: string, port: number, login_env: object): void {
  const write = (file: string, ...lines: string[]): void =>
    writeFileSync(join(home, file), `${lines.join('\n')}\n`, { mode: 0o700 });
  for (const key of ['host_key', 'user_key'])
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', join(home, key)]);
  const variables = Object.entries({ HOME: home, ...login_env }).map(([key, value]) => `"${key}=${value}"`);
  write(
    'sshd_config',
    `ListenAddress 127.0.0.1:${port}`,
    `HostKey ${home}/host_key`,
    `AuthorizedKeysFile ${home}/user_key.pub`,
    `SetEnv ${variables.join(' ')}`,
    ...['AuthenticationMethods publickey', 'StrictModes no', 'PermitUserRC no', 'PidFile none'],
  );
  write('known_hosts', `[127.0.0.1]:${port} ${readFileSync(join(home, 'host_key.pub'), 'utf8')}`);
  write(
    'ssh_config',
    `IdentityFile ${home}/user_key`,
    `UserKnownHostsFile ${home}/known_hosts`,
    ...['IdentityAgent none', 'GlobalKnownHostsFile none', 'StrictHostKeyChecking yes', 'BatchMode yes'],
    ...[`Host ${name}`, 'HostName 127.0.0.1', `Port ${port}`],
  );
  mkdirSync(join(home, 'bin'));
  write('bin/ssh', '#!/bin/sh', `exec /usr/bin/ssh -F '${home}/ssh_config' "$@"`);
}

/** Needs root. The server sees this machine's files, except that it has its own /run and /proc. */
export async function startSshServer(dir: string, options: SshServerOptions = {}): Promise<SshServer> {
  const { name = 'source', login_env = {}, setup = '' } = options;
  const home = mkdtempSync(join(dir, 'ssh-'));
  writeConfiguration(home, name, await freePort('127.0.0.1'), login_env);
  const script = `mount -t tmpfs -o mode=755 run /run; mkdir /run/sshd\n${setup}\n/usr/sbin/sshd -D -e -f "$0"`;
  const unshare = ['unshare', '--pid', '--mount-proc', '--kill-child'];
  const child = spawn(
    'setpriv',
    ['--pdeathsig', 'KILL', ...unshare, 'sh', '-ec', script, `${home}/sshd_config`],
    {
      stdio: ['ignore', 'ignore', 'pipe'],
      env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' },
    },
  );
  const closed = once(child, 'close');
  let log = '';
  child.stderr.on('data', (text: Buffer) => {
    log = (log + text).slice(-16_384);
  });
  const stop = async (): Promise<void> => {
    child.kill('SIGKILL');
    await closed;
  };
  const listens = (): boolean => log.includes('Server listening');
  await waitUntil(() => listens() || child.exitCode !== null, 'sshd').catch(stop);
  if (!listens()) throw new Error(`sshd did not start: ${log}`);
  return {
    destination: `root@${name}`,
    env: { PATH: `${home}/bin:${process.env.PATH}` },
    [Symbol.asyncDispose]: stop,
  };
}

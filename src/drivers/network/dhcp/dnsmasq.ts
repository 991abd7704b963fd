/**
 * One dnsmasq process. It is a child of the keeper, the host's supervisor process, so it outlives the agent.
 * It never runs as root.
 */
import { createHash } from 'node:crypto';
import { readlink, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { logTail } from '../../process/log-tail.ts';
import { default_path, requireProgram } from '../../process/program-path.ts';
import type { KeptProcess, ProcessKeeper } from '../../process/types.ts';
import { DriverError } from '../../types.ts';
import { host_network } from '../namespace.ts';
import type { NetworkSite } from '../services/types.ts';

/**
 * The path at which dnsmasq sees the directory {@link filesDirOf}. It is a bind mount, because only root may
 * enter the parents of the real directory.
 */
export const files_mount = '/tmp';
export const filesDirOf = ({ dir }: NetworkSite): string => join(dir, 'dhcp');

/**
 * The range of UIDs for dnsmasq, which Debian and systemd assign to nobody else. Several UIDs are used,
 * because each process needs one of the 128 inotify instances that a user may have.
 */
const first_uid = 65_520;
const uid_count = 12;
const timeout_ms = 10_000;
const poll_ms = 10;
const common_settings = [
  'keep-in-foreground',
  'conf-file=/dev/null',
  'pid-file',
  'no-hosts',
  'except-interface=lo',
  'log-async',
];

const digest = (text: string): Buffer => createHash('sha256').update(text).digest();

/**
 * The `server` answers guests from the network's namespace. The `forwarder` runs in the host's namespace and
 * queries other name servers.
 */
type Role = 'server' | 'forwarder';

export class Dnsmasq {
  readonly #keeper: ProcessKeeper;
  readonly #site: NetworkSite;
  readonly #role: Role;
  readonly #name: string;

  constructor(keeper: ProcessKeeper, site: NetworkSite, role: Role) {
    this.#keeper = keeper;
    this.#site = site;
    this.#role = role;
    this.#name = `dnsmasq-${role}/${site.uuid}`;
  }

  async find(): Promise<KeptProcess | undefined> {
    return (await this.#keeper.list()).find(({ name }) => name === this.#name);
  }

  stop(): Promise<void> {
    return this.#keeper.kill(this.#name, timeout_ms);
  }

  /**
   * Makes sure that dnsmasq runs with these settings, replacing a process that has other settings. Resolves
   * when it is listening.
   */
  async run(settings: readonly string[]): Promise<void> {
    const { ino } = await stat(this.#site.namespace.path);
    const tag = digest(JSON.stringify([ino, settings])).toString('hex');
    const running = await this.find();
    if (running?.tag === tag) return;
    const argv = await this.#argv(settings);
    if (running) await this.stop();
    const log_file = join(this.#site.dir, `dnsmasq-${this.#role}.log`);
    const env = { PATH: default_path, LC_ALL: 'C' };
    const { pid } = await this.#keeper.spawn({
      name: this.#name,
      tag,
      argv,
      env,
      cwd: '/',
      log_file,
      protected: false,
    });
    for (let waited_ms = 0; waited_ms < timeout_ms && (await this.find()); waited_ms += poll_ms) {
      // dnsmasq redirects its output when it has opened its sockets and can handle signals.
      if ((await readlink(`/proc/${pid}/fd/1`).catch(() => '')) === '/dev/null') return;
      await pause(poll_ms);
    }
    await this.stop();
    throw new DriverError(
      'failed',
      `dnsmasq did not start: ${(await logTail(log_file)).trim() || 'it gave no reason'}`,
    );
  }

  /** Makes dnsmasq read the files with the addresses and names of the network's NICs again. */
  async reload(): Promise<void> {
    const running = await this.find();
    if (running) process.kill(running.pid, 'SIGHUP');
  }

  async #argv(settings: readonly string[]): Promise<readonly string[]> {
    const is_server = this.#role === 'server';
    const uid = first_uid + (digest(this.#name).readUInt16BE() % uid_count);
    const capabilities = is_server ? '-all,+net_admin,+net_raw,+net_bind_service' : '-all,+net_raw';
    // If dnsmasq changed its user itself, it would lose the signal that ends it with the keeper.
    const command = [
      'setpriv',
      `--reuid=${uid}`,
      `--regid=${uid}`,
      '--clear-groups',
      '--no-new-privs',
      '--pdeathsig=KILL',
      ...['inh-caps', 'ambient-caps', 'bounding-set'].map((set) => `--${set}=${capabilities}`),
      await requireProgram('dnsmasq'),
      ...[...common_settings, ...settings].map((setting) => `--${setting}`),
    ];
    if (!is_server) return host_network.argv('nice', ...command);
    const mount = ['sh', '-c', `mount -n --bind "$0" ${files_mount} && exec "$@"`, filesDirOf(this.#site)];
    return this.#site.namespace.argv(
      'nice',
      'unshare',
      '--mount',
      '--propagation=slave',
      ...mount,
      ...command,
    );
  }
}

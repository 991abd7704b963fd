/**
 * Network namespaces that stand for guests and run real DHCP clients. Use them only inside `inNamespaces`.
 */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { NetworkNamespace } from '../../../src/drivers/network/namespace.ts';
import { waitUntil } from '../../cluster/support.ts';

export const scratch = '/run/test';
type Lease = Readonly<Record<string, string>>;

/** This script replaces the DHCP clients' own scripts, which would write to /etc. */
const client_script = `#!/bin/sh
case "$1$reason" in
  bound | renew)
    ip address replace $ip/$mask dev eth0
    set -- $staticroutes
    while [ $# -gt 0 ]; do ip route replace $1 via $2 dev eth0; shift 2; done ;;
  BOUND6 | RENEW6 | REBIND6) ip address replace $new_ip6_address/128 dev eth0 nodad ;;
  EXPIRE6 | DEPREF6 | RELEASE6 | STOP6) echo withdrawn >&2; exit 0 ;;
  *) exit 0 ;;
esac
echo "$(env)
END" >>$LEASES
`;

/**
 * Hides the machine's state from the clients, and gives the test's host a name server on its own loopback.
 */
export function isolateFiles(): void {
  const script = `
    mount -t tmpfs none /var/lib
    echo nameserver 127.0.0.53 >/var/lib/resolv.conf
    mount --bind /var/lib/resolv.conf /etc/resolv.conf
    mount -t tmpfs none /run
    if [ ! -e /etc/resolv.conf ]; then install -D /var/lib/resolv.conf "$(readlink -m /etc/resolv.conf)"; fi
    ip link set lo up`;
  execFileSync('sh', ['-ec', script]);
  mkdirSync(scratch, { mode: 0o700 });
  writeFileSync(`${scratch}/client`, client_script, { mode: 0o755 });
  writeFileSync(`${scratch}/dhclient.conf`, 'request dhcp6.name-servers, dhcp6.domain-search;\n');
}

export class DhcpGuest extends NetworkNamespace {
  readonly mac: string;
  /** What the last client has printed. */
  log = '';
  #client: ChildProcess | undefined;
  readonly #leases = `${this.path}.leases`;

  constructor(number: number) {
    super(`${scratch}/guest${number}`);
    this.mac = `aa:00:00:00:00:${String(number).padStart(2, '0')}`;
  }

  /** Creates `eth0`. Its other end is `device` on the host. */
  async plug(device: string): Promise<void> {
    await this.create();
    await this.sysctl({ 'net/ipv6/conf/default/accept_dad': 0 });
    await this.batch('ip', [
      `link add eth0 address ${this.mac} type veth peer name ${device} netns ${process.pid}`,
    ]);
  }

  async lease4(): Promise<Lease> {
    await this.#startClient(
      'busybox',
      'udhcpc',
      '-f',
      '-T1',
      '-t20',
      '-O',
      'staticroutes',
      '-x',
      'hostname:chosen',
      '-s',
      `${scratch}/client`,
    );
    return this.#nextLease();
  }

  renew4(): Promise<Lease> {
    this.log = '';
    this.#client?.kill('SIGUSR1');
    return this.#nextLease();
  }

  async lease6(): Promise<Lease> {
    await this.batch('ip', ['link set eth0 up']);
    await waitUntil(async () => /fe80/.test(await this.run(['ip', 'address'])), 'a link-local address');
    const files = [
      '-sf',
      `${scratch}/client`,
      '-cf',
      `${scratch}/dhclient.conf`,
      '-lf',
      `${this.path}.db`,
      '--no-pid',
    ];
    await this.#startClient('dhclient', '-6', '-d', ...files, '-e', `LEASES=${this.#leases}`, 'eth0');
    return this.#nextLease();
  }

  /** Renews the IPv6 lease. dhclient has no command for that, so the stored lease is edited to be due. */
  async renew6(): Promise<Lease> {
    const path = `${this.path}.db`;
    await waitUntil(() => /renew \d+/.test(readFileSync(path, 'utf8')), 'the stored lease');
    await this.stopClient();
    writeFileSync(path, readFileSync(path, 'utf8').replace(/renew \d+/g, 'renew 4'));
    await this.lease6();
    return this.#nextLease();
  }

  /** Whether any server offers an IPv4 address within two seconds. */
  async getsOffer(): Promise<boolean> {
    await this.batch('ip', ['link set eth0 up']);
    const output = await this.run(['sh', '-c', 'busybox udhcpc -fnq -T1 -t2 -s /bin/true 2>&1 || :']);
    if (!output.includes('discover')) throw new Error(output);
    return output.includes('select');
  }

  /** The answers of `dig`, one in each line. */
  async dig(server: string, ...query: readonly string[]): Promise<string> {
    return (
      await this.run(['dig', '+short', '+time=1', '+tries=2', `@${server}`, ...query], {
        allow_failure: true,
      })
    ).trim();
  }

  async stopClient(): Promise<void> {
    if (this.#client?.kill('SIGKILL')) await once(this.#client, 'exit');
  }

  async #startClient(...argv: [string, ...string[]]): Promise<void> {
    await this.stopClient();
    await this.batch('ip', ['link set eth0 up']);
    writeFileSync(this.#leases, '');
    this.log = '';
    const [program = '', ...args] = await this.argv(...argv);
    this.#client = spawn(program, args, { env: { PATH: process.env.PATH, LEASES: this.#leases } });
    this.#client.stderr?.on('data', (chunk) => (this.log += chunk));
  }

  async #nextLease(): Promise<Lease> {
    const read = (): string => readFileSync(this.#leases, 'utf8');
    await waitUntil(() => read().endsWith('END\n'), 'a lease', 12_000).catch((error: Error) => {
      throw new Error(`${error.message}; the client said: ${this.log}`);
    });
    const lease = Object.fromEntries(
      read()
        .split('\n')
        .map((line) => line.split('=')),
    );
    writeFileSync(this.#leases, '');
    return lease;
  }
}

/** A cluster of three test hosts with real DRBD, and a record guest (test/long/record-guest.ts) on it. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { findProgram } from '../../../src/drivers/process/program-path.ts';
import { realAfter } from '../../../src/runtime/real-after.ts';
import { within } from '../../../src/runtime/within.ts';
import { type CleanUp, waitUntil } from '../../cluster/support.ts';
import { record, recordGuest, recordOffset, sector_bytes } from '../../long/record-guest.ts';
import { ok, type UmlHost, whyNoUmlHosts, withUmlHosts } from './uml-hosts.ts';

export const guest = 'web';
const timeout_ms = 70_000;

/** Each of these runs by itself, because `lvs` never returns while a DRBD device is frozen. */
const state_scripts = [
  'cat /proc/drbd; head -3 /proc/meminfo; dmesg | grep -E "drbd.*(->|helper|rule|rror)" | tail -25',
  'for t in $(grep -sl "^State:.D" /proc/*/task/*/status); do cd $(dirname $t) && cat comm stack; done',
  'pgrep -l qemu-system',
  'lvs xenvg',
];
const describe_timeout_ms = 30_000;

const data_volume = '$(echo /dev/xenvg/*.disk0_data)';

export async function whyNoDrbd(): Promise<string | false> {
  if ((await findProgram('drbdsetup')) === null) return 'needs drbdsetup: apt-get install drbd-utils';
  return whyNoUmlHosts();
}

export class DrbdCluster {
  readonly hosts: readonly UmlHost[];
  /**
   * The host that receives the commands. A test must choose another one before it injects a fault into this
   * host.
   */
  via: UmlHost;
  /** The host that acknowledged each record. */
  readonly #records = new Map<number, string>();
  readonly #breaches: string[] = [];
  acknowledged = 0;
  boots = 0;

  private constructor(hosts: readonly UmlHost[]) {
    this.hosts = hosts;
    this.via = hosts[0]!;
    for (const host of hosts) this.#listenTo(host);
  }

  static async start(t: CleanUp): Promise<DrbdCluster> {
    const cluster = new DrbdCluster(await withUmlHosts(t, 3));
    const { hosts, via } = cluster;
    await Promise.all(hosts.map((host) => ok(host.sh(`vgcreate xenvg ${host.disks[0]}; sync`))));
    await cluster.skein(`cluster init c1 --primary-ip ${via.address}`);
    for (const host of hosts.slice(1))
      await ok(host.skein('join', JSON.parse(await cluster.skein('--json node add')).token));
    await cluster.skein(
      'cluster modify --vg-name xenvg --drbd-enabled yes --enabled-disk-templates drbd,mirror,plain,file',
    );
    return cluster;
  }

  #listenTo(host: UmlHost): void {
    host.follow(`tail -F -s 0.1 -n +1 /run/skein/kvm/${guest}/console.log`, (line) => {
      const [, word, digits = ''] = /([FAE]) ([0-9a-f]{8})$/.exec(line) ?? [];
      const n = Number.parseInt(digits, 16);
      if (word === 'F') this.boots += 1;
      if (word === 'E') this.#breaches.push(`a write failed on ${host.name} after record ${n}`);
      if (word !== 'A') return;
      // A guest that has lost a record, or that runs twice, writes it again.
      if (this.#records.has(n))
        this.#breaches.push(`record ${n} is from ${this.#records.get(n)} and from ${host.name}`);
      this.#records.set(n, host.name);
      this.acknowledged = Math.max(this.acknowledged, n);
    });
  }

  async skein(line: string): Promise<string> {
    return (await ok(this.via.skein(...line.split(' ')))).trim();
  }

  async powerOn(host: UmlHost): Promise<void> {
    await host.powerOn();
    this.#listenTo(host);
  }

  host(name: string): UmlHost {
    return this.hosts.find((host) => host.name === name) ?? assert.fail(`there is no host "${name}"`);
  }

  async place(): Promise<{ primary: UmlHost; secondary: UmlHost; third: UmlHost }> {
    const names = (await this.skein(`instance list --no-headers -o pnode,snodes ${guest}`)).split(/\s+/);
    const [primary, secondary] = names.map((name) => this.host(name)) as [UmlHost, UmlHost];
    return { primary, secondary, third: this.hosts.find(({ name }) => !names.includes(name))! };
  }

  async addGuest(nodes: string): Promise<void> {
    const settings =
      '-B memory=32m -H kvm:disk_cache=writethrough,migration_bandwidth=0 --no-nics --ignore-ipolicy';
    await this.skein(
      `instance add -t drbd -s 132m -n ${nodes} ${settings} -o skein-busybox+default --no-install --no-start ${guest}`,
    );
    // The device of a stopped instance cannot be written, so both replicas get the same boot sector.
    const write = `echo ${recordGuest().toString('base64')} | base64 -d | dd of=${data_volume} conv=fsync`;
    for (const name of nodes.split(':')) await ok(this.host(name).sh(write));
    await this.skein(`instance start ${guest}`);
  }

  /** Waits for new records from that host. */
  async writesOn({ name }: UmlHost): Promise<void> {
    const wanted = this.acknowledged + 2;
    const writes = () => this.acknowledged >= wanted && this.#records.get(this.acknowledged) === name;
    await waitUntil(writes, `records on ${name}`, timeout_ms);
  }

  /** Like `waitUntil`, but a command may fail, as it does while the cluster elects a leader. */
  until<T>(condition: () => Promise<T>, what: string): Promise<NonNullable<Exclude<T, false>>> {
    return waitUntil(() => condition().catch(() => false as T), what, timeout_ms, 1_000);
  }

  /**
   * Waits until all nodes are healthy, and undrains them. A node accepts no instance, even in a failover, for
   * a minute after its return, or once repeated losses have drained it.
   */
  async allHealthy(): Promise<void> {
    const healthy = async () => {
      const states = (await this.skein('node list --no-headers -o health')).split('\n');
      return states.every((state) => state.trim() === 'member');
    };
    await waitUntil(() => healthy().catch(() => false), 'all nodes to be healthy', 2 * timeout_ms, 2_000);
    const drained = await this.skein('node list --no-headers -o name -F drained');
    for (const name of drained.split(/\s+/).filter(Boolean))
      await this.skein(`node modify --drained no ${name}`);
  }

  async reports(mirror: RegExp, name = guest): Promise<void> {
    const matches = async () => mirror.test(await this.skein(`instance list --no-headers -o mirror ${name}`));
    await this.until(matches, `the secondary replica to be ${mirror}`);
  }

  /**
   * Waits until the guest runs in sync, and checks that both volumes have every record that it has ever
   * acknowledged.
   */
  async checkAll(): Promise<void> {
    await this.until(() => this.#isInSync(), 'the replicas to be in sync');
    const { primary, secondary } = await this.place();
    await this.writesOn(primary);
    const count = this.acknowledged;
    const expected = createHash('md5');
    for (let n = 1; n <= count; n += 1) expected.update(record(n));
    const range = `skip=${recordOffset(1)} count=${count * sector_bytes} iflag=direct,skip_bytes,count_bytes`;
    const read = `dd if=${data_volume} bs=1M ${range} status=none | md5sum`;
    const sums = await Promise.all(
      [primary, secondary].map(async (host) => (await ok(host.sh(read))).slice(0, 32)),
    );
    assert.deepEqual(this.#breaches.slice(0, 5), []);
    assert.deepEqual(sums, Array(2).fill(expected.digest('hex')), `records 1 to ${count}`);
  }

  async #isInSync(): Promise<boolean> {
    const state = await this.skein(`instance list --no-headers -o status,mirror ${guest}`);
    if (!/^running +in sync$/.test(state)) return false;
    const { stdout } = await (await this.place()).primary.sh('cat /proc/drbd');
    return stdout.includes('cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate');
  }

  /** Removes the guest, and waits until no host has a volume, a device or a QEMU process. */
  async removeGuest(): Promise<void> {
    await this.skein(`instance remove --force --shutdown-timeout 0 ${guest}`);
    const list = 'lvs --noheadings xenvg; grep -s cs: /proc/drbd || :; pgrep -l qemu-system || :';
    for (const host of this.hosts)
      await waitUntil(
        async () => (await ok(host.sh(list))) === '',
        `${host.name} to be empty`,
        timeout_ms,
        1_000,
      );
  }

  /**
   * Returns the state and the logs of all hosts, for the report of a failed test. That report is cut short,
   * so with SKEIN_TEST_LOGS=DIR the whole text is also kept there.
   */
  async describe(): Promise<string> {
    const parts = this.hosts.map(async (host) => {
      const answers = [
        ...state_scripts.map((script) => host.sh(`set +e; ${script}`)),
        host.skein('logs', '-n', '40'),
      ].map((answer) =>
        within(realAfter, answer, describe_timeout_ms, 'a command').then(
          ({ stdout, stderr }) => stdout + stderr,
          // The error of a host that is off or hangs must not replace that of the test.
          (error: Error) => `There is no answer: ${error.message}\n`,
        ),
      );
      const console_log = host.consoleLog().split('\n').slice(-20).join('\n');
      return `--- ${host.name}\n${(await Promise.all(answers)).join('')}${console_log}`;
    });
    const text = (await Promise.all(parts)).join('\n');
    const keep = process.env.SKEIN_TEST_LOGS;
    if (keep !== undefined) {
      mkdirSync(keep, { recursive: true });
      writeFileSync(join(keep, `drbd-hosts-${process.pid}.txt`), text);
    }
    return text;
  }
}

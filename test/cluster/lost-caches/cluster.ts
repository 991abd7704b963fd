/**
 * A lab whose hosts n2 and n3 mirror three guests on volatile disks. Only n1 votes, so the Raft log can be
 * read while both of them are off.
 */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { labPowerOffAll, labPowerOn } from '../../../cli/lab/faults.ts';
import { stopHost } from '../../../cli/lab/host.ts';
import type { OpInput } from '../../../src/config/model.ts';
import { imagesOf } from '../../long/add-record-guest.ts';
import { mountVolatileDisk, type VolatileDisk } from '../../volatile-disk/volatile-disk.ts';
import { Dice } from '../../walk/dice.ts';
import {
  allMembers,
  type CleanUp,
  cliOk,
  type Lab,
  rowOf,
  statusOf,
  submitAndWait,
  waitForVoters,
  waitUntil,
} from '../support.ts';
import { disk_mib, guestProgram } from './guest.ts';
import { Writer } from './writer.ts';

export const hosts: readonly string[] = ['n2', 'n3'];

export class VolatileCluster {
  readonly lab: Lab;
  readonly seed: number = Number(process.env.SKEIN_TEST_SEED ?? 1);
  readonly disks: Map<string, VolatileDisk> = new Map();
  /** The installation from which a host boots, if it is not this checkout. */
  readonly installations: Map<string, string> = new Map();
  /**
   * The writers of the guests. The first belongs to the quiet guest, which writes only when a round tells it
   * to.
   */
  readonly writers: Writer[] = [];
  readonly #dice = new Dice(this.seed, 0);
  /** If true, each fault is delayed until the secondary has a write that is only in its cache. */
  must_cache = false;
  rounds = 0;
  lost_pages = 0;

  constructor(lab: Lab) {
    this.lab = lab;
  }

  async setUp(t: CleanUp, hvparams: Readonly<Record<string, string>> = {}): Promise<void> {
    t.after(async () => {
      for (const writer of this.writers) writer.close();
      for (const disk of this.disks.values()) await disk.unmount();
    });
    for (const host of hosts) await this.command(`node modify --master-capable no ${host}`);
    await waitForVoters(this.lab, 1);
    // A host would otherwise try KVM after each boot, which can take seconds.
    await this.command('cluster modify -H kvm:kvm_flag=disabled');
    await this.command(`backup target add vault ${this.lab.dir}/shared/vault --shared`);
    // Switch the hosts off first, because a host sees only the file systems that were mounted before it
    // booted.
    await labPowerOffAll(this.lab, hosts);
    // The sync delay lets a power cut happen during a sync, and exposes an acknowledgement that is sent
    // before the sync has finished.
    for (const host of hosts)
      this.disks.set(host, await mountVolatileDisk(this.lab.node(host).disk_dir!, { sync_delay_ms: 5 }));
    await this.powerOn(...hosts);
    await allMembers(this.lab, 'n1');
    const program = guestProgram();
    await this.#addGuest('quiet', program, hvparams);
    await this.#addGuest('busy', program, hvparams);
    await this.#addGuest('through', program, { ...hvparams, disk_cache: 'writethrough' });
    await this.jobForEach({ OP_ID: 'OP_INSTANCE_STARTUP' });
    await this.each((writer) => writer.assertIdentical());
  }

  command(line: string): Promise<string> {
    return cliOk(this.lab, 'n1', line.split(' '));
  }

  async job(op: OpInput): Promise<void> {
    const { status, ops } = await submitAndWait(this.lab, 'n1', op);
    assert.equal(status, 'success', `${JSON.stringify(op)}: ${JSON.stringify(ops[0]?.result)}`);
  }

  each<T>(act: (writer: Writer) => Promise<T>): Promise<T[]> {
    return Promise.all(this.writers.map(act));
  }

  async jobForEach(op: OpInput): Promise<void> {
    await this.each(({ name }) => this.job({ ...op, instance_name: name }));
  }

  /** Migrates all guests to `host`. */
  async gatherOn(host: string): Promise<void> {
    await this.each(async (writer) => {
      if ((await writer.state()).primary === host) return;
      await allMembers(this.lab, 'n1');
      await writer.untilInSync();
      await this.job({ OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: writer.name });
    });
  }

  /** Cuts the power of these hosts, and asserts that no durable write is lost. */
  async cutPower(...names: readonly string[]): Promise<void> {
    // Freeze the hosts first. Switching a host off takes a while, during which it must not sync.
    for (const name of names) stopHost(this.lab.node(name));
    for (const name of names)
      this.lost_pages += await this.disks.get(name)!.cutPower(Math.floor(this.#dice.fraction() * 2 ** 31));
    await labPowerOffAll(this.lab, names);
    await this.each((writer) => writer.assertDurable());
  }

  async powerOn(...names: readonly string[]): Promise<void> {
    await Promise.all(
      names.map(async (name) => {
        const installation = this.installations.get(name);
        await labPowerOn(this.lab, name, installation ? [join(installation, 'bin', 'skeind')] : undefined);
        const isKnown = async (): Promise<boolean> => {
          const status = await statusOf(this.lab, name);
          return (
            status?.lease_valid === true && status.boot === (await rowOf(this.lab, 'n1', 'node', name)).boot
          );
        };
        await waitUntil(isKnown, `the Raft log to have the new boot of ${name}`, undefined, 100);
      }),
    );
  }

  async powerCycle(...names: readonly string[]): Promise<void> {
    await this.cutPower(...names);
    await this.powerOn(...names);
    // Repair would start the guests too, but with a delay that doubles each time.
    await this.jobForEach({ OP_ID: 'OP_INSTANCE_STARTUP' });
  }

  async #addGuest(name: string, program: Buffer, hvparams: Readonly<Record<string, string>>): Promise<void> {
    await this.job({
      OP_ID: 'OP_INSTANCE_CREATE',
      instance_name: name,
      mode: 'create',
      no_install: true,
      start: false,
      disk_template: 'mirror',
      disks: [{ size: disk_mib }],
      nics: [],
      pnode: 'n2',
      snode: 'n3',
      beparams: { memory: 16, vcpus: 1 },
      hvparams,
    });
    const images = await imagesOf(this.lab, 'n1', name);
    for (const image of images) await writeFile(image, program, { flag: 'r+', flush: true });
    const path = relative(this.lab.node('n2').disk_dir!, images[0]!);
    const stable = new Map([...this.disks].map(([host, disk]) => [host, join(disk.stable_dir, path)]));
    this.writers.push(new Writer(this.lab, name, stable, new Dice(this.seed, -1 - this.writers.length)));
  }
}

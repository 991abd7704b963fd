/**
 * A lab for snapshot tests. Its guests write numbered records, and have a second disk of random data, so that
 * a copy lasts long enough to be interrupted.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { fileDir } from '../../../cli/lab/layout.ts';
import { imageNames } from '../../cluster/image-names.ts';
import { cliOk, type Lab, rowOf, waitUntil } from '../../cluster/support.ts';
import { consoleLog } from '../../cluster/support-guest.ts';
import { missingRecords, record_disk_mib, recordGuest, recordOffset } from '../../long/record-guest.ts';

export const data = randomBytes(48 << 20);

/**
 * The last record that was acknowledged before a snapshot began (`from`), and one that was acknowledged after
 * it had ended (`to`).
 */
export interface Window {
  readonly from: number;
  readonly to: number;
}

export class SnapshotLab {
  readonly lab: Lab;
  /** The node that takes the commands. */
  via: string;

  constructor(lab: Lab, via: string) {
    this.lab = lab;
    this.via = via;
  }

  run(line: string): Promise<string> {
    return cliOk(this.lab, this.via, line.split(' '));
  }

  /** Where this machine sees the disks of the instance's primary node. */
  async disksOf(name: string): Promise<readonly string[]> {
    const row = await rowOf(this.lab, this.via, 'instance', name);
    const local = (path: string) =>
      join(this.lab.node(String(row.pnode)).disk_dir!, relative(fileDir(this.lab.dir), path));
    return (row['disk.paths'] as string[]).map((path) =>
      row.disk_template === 'sharedfile' ? path : local(path),
    );
  }

  async add(name: string, template: string, nodes: string): Promise<void> {
    const disks = `--disk 0:size=${record_disk_mib}m --disk 1:size=${data.length >> 20}m`;
    await this.run(
      `instance add -t ${template} ${disks} --no-install -B memory=16m -H disk_cache=writethrough -n ${nodes} ${name}`,
    );
    const [first, second] = await this.disksOf(name);
    writeFileSync(first!, recordGuest(), { flag: 'r+' });
    writeFileSync(second!, data, { flag: 'r+' });
    await this.run(`instance startup ${name}`);
    await this.writes(name, nodes.split(':')[0]!);
  }

  /** The numbers that the guest has reported on a node after this letter. */
  said(name: string, node: string, letter: string): readonly number[] {
    if (!existsSync(join(this.lab.node(node).run_dir, 'kvm', name, 'console.log'))) return [];
    const found = consoleLog(this.lab, node, name).matchAll(new RegExp(`${letter} ([0-9a-f]{8})\n`, 'g'));
    return [...found].map(([, hex = '']) => Number.parseInt(hex, 16));
  }

  /** Waits for further records, and returns the last one. */
  async writes(name: string, node: string): Promise<number> {
    const before = this.said(name, node, 'A').at(-1);
    const last = () => this.said(name, node, 'A').at(-1);
    await waitUntil(() => last() !== before, `records of ${name} on ${node}`);
    return last()!;
  }

  /** Runs `act` while the guest writes, and checks that it goes on undisturbed. */
  async during(name: string, node: string, act: () => Promise<unknown>): Promise<Window> {
    const from = await this.writes(name, node);
    const boots = this.said(name, node, 'F');
    await act();
    const to = await this.writes(name, node);
    assert.deepEqual([this.said(name, node, 'F'), this.said(name, node, 'E')], [boots, []]);
    return { from, to };
  }

  /**
   * Asserts that a stopped instance's disks have the random data, and all records up to some record in the
   * window but none after it. Returns that record's number.
   */
  async assertHolds(name: string, { from, to }: Window): Promise<number> {
    const [records, second] = (await this.disksOf(name)).map((path) => readFileSync(path));
    const last = records!.readUInt32LE(512);
    assert.ok(
      last >= from && last <= to,
      `${name} ends with record ${last}, not with one from ${from} to ${to}`,
    );
    assert.deepEqual(missingRecords(records!, last), []);
    // The guest writes a record before it writes its number.
    const rest = records!.subarray(recordOffset(last + 2));
    assert.ok(rest.equals(Buffer.alloc(rest.length)), `${name} has records from after the snapshot`);
    assert.ok(second!.equals(Buffer.concat([data], second!.length)), `the second disk of ${name} differs`);
    return last;
  }

  async snapshots(name: string): Promise<readonly Record<string, unknown>[]> {
    return JSON.parse(await this.run(`--json snapshot list ${name}`));
  }

  /** The snapshot files of an instance on a node, including incomplete ones. */
  filesOn(node: string, name: string): readonly string[] {
    const dirs = [join(this.lab.node(node).disk_dir!, name), join(this.lab.dir, 'shared', name)];
    return dirs
      .flatMap((dir) => (existsSync(dir) ? imageNames(dir) : []))
      .filter((file) => file.includes('.snap'));
  }
}

/**
 * A guest that keeps writing to a mirrored disk, with real QEMU, two gates and the pacer, but without agents.
 */

import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { permitWithoutProof } from '../../../src/config/copies/rule.ts';
import { createKvmDriver, type KvmDriver } from '../../../src/drivers/hypervisor/kvm/kvm-driver.ts';
import { connectQmp } from '../../../src/drivers/hypervisor/kvm/qmp.ts';
import type { GuestSpec } from '../../../src/drivers/hypervisor/types.ts';
import { createMirrorDriver } from '../../../src/drivers/mirror/mirror-driver.ts';
import type { MirrorDriver, MirrorJob, MirrorStatus } from '../../../src/drivers/mirror/types.ts';
import { createLocalProcessKeeper } from '../../../src/drivers/process/testing/local-process-keeper.ts';
import { guestSpec } from '../../../src/drivers/testing/guest-spec.ts';
import { waitFor } from '../../../src/drivers/testing/wait-for.ts';
import { writerGuest } from '../../../src/gate/testing/writer-guest.ts';
import { ResyncPacer } from '../../../src/node/local/mirror/pace/pacer.ts';
import { createRealEnv } from '../../../src/runtime/real-env.ts';

export const mib = 1 << 20;
export const timeout_ms = 120_000;
const built_gate = join(import.meta.dirname, '../../../dist/gate.cjs');
const { name } = guestSpec();

export interface StartOptions {
  readonly hvparams?: GuestSpec['hvparams'];
  readonly fast?: boolean;
  readonly may_discard?: boolean;
}

export class MirroredGuest {
  readonly dir = fs.mkdtempSync(join(tmpdir(), 'mirror-'));
  readonly images = [join(this.dir, 'primary.img'), join(this.dir, 'secondary.img')] as const;
  readonly keepers = [createLocalProcessKeeper(), createLocalProcessKeeper()] as const;
  readonly #uuid = randomUUID();
  readonly #size_bytes: number;
  readonly #kvm: KvmDriver;
  readonly #primary: MirrorDriver;
  readonly #secondary: MirrorDriver;
  #pacer: ResyncPacer | undefined;
  #epoch = 0;
  rate_bytes_s = 60 * mib;

  /** @param gates other programs for the gates of the primary and the secondary */
  constructor(size_bytes: number, gates: readonly (string | undefined)[] = []) {
    const host = (at: 0 | 1): MirrorDriver => {
      const dir = join(this.dir, String(at));
      fs.mkdirSync(dir);
      fs.writeFileSync(this.images[at], writerGuest(1024));
      fs.truncateSync(this.images[at], size_bytes);
      return createMirrorDriver({
        data_dir: dir,
        run_dir: dir,
        log_dir: dir,
        keeper: this.keepers[at],
        listen: { host: '127.0.0.1', port: 0 },
        gate_argv: [process.execPath, gates[at] ?? built_gate],
        patience_ms: 2_000,
        uniqueName: randomUUID,
      });
    };
    this.#size_bytes = size_bytes;
    this.#primary = host(0);
    this.#secondary = host(1);
    this.#kvm = createKvmDriver({
      run_dir: this.dir,
      keeper: this.keepers[0],
      network: new Map(),
      accel: 'tcg',
    });
  }

  fill(images: readonly string[], from_mib: number, length_mib: number, byte: number): void {
    const data = Buffer.alloc(mib, byte);
    for (const image of images) {
      const fd = fs.openSync(image, 'r+');
      for (let at = from_mib; at < from_mib + length_mib; at++) fs.writeSync(fd, data, 0, mib, at * mib);
      fs.closeSync(fd);
    }
  }

  /** Starts the guest as after a crash: it runs alone, and its whole disk is to be compared. */
  async start({ hvparams, fast = true, may_discard = true }: StartOptions = {}): Promise<void> {
    const flush_socket = await this.#goAlone();
    const mirror = {
      socket: this.#primary.socketOf(this.#uuid),
      size_bytes: this.#size_bytes,
      epoch: this.#epoch,
      ...(fast && flush_socket && { flush_socket }),
      ...(may_discard && { may_discard }),
    };
    const disks = [{ uuid: this.#uuid, path: this.images[0], mode: 'rw', mirror }] as const;
    await this.#kvm.start(guestSpec({ disks, nics: [], hvparams: { ...hvparams } }), { paused: false });
  }

  /** Gives the running guest a new mirror job. */
  async renew(): Promise<void> {
    await this.#goAlone();
    await this.#kvm.mirror.renew(name, this.#uuid, this.#epoch, this.#size_bytes);
  }

  async #goAlone(): Promise<string | undefined> {
    const [disk, epoch] = [this.#uuid, ++this.#epoch];
    const spec = { cluster: 'test', instance: disk, disk, epoch, replica: 'b', size_bytes: this.#size_bytes };
    const [own, other] = await Promise.all([this.#primary.identity(), this.#secondary.identity()]);
    await this.#secondary.follow(
      { ...spec, path: this.images[1] },
      own.fingerprint,
      { behind: true },
      permitWithoutProof('empty', 'a new image'),
    );
    const flush_socket = await this.#primary.lead(
      { ...spec, path: this.images[0] },
      { ...other, host: '127.0.0.1' },
    );
    await this.#primary.release(disk, epoch);
    return flush_socket;
  }

  async resync(): Promise<void> {
    const disk = this.#uuid;
    await waitFor('the job to stop', timeout_ms, async () => (await this.job()).state === 'stopped');
    await this.#primary.compare(disk, true);
    await this.#primary.relay(disk, this.#epoch);
    await this.#kvm.mirror.resume(name, disk, this.rate_bytes_s);
    this.#pacer = new ResyncPacer({
      env: createRealEnv('test', 'error'),
      gate: this.#primary,
      hypervisor: this.#kvm,
      outOfSync: () => [{ guest: name, disk, rate_bytes_s: this.rate_bytes_s }],
    });
    await waitFor('the resync', timeout_ms, async () => {
      await new Promise((resolve) => setTimeout(resolve, 200));
      return (await this.job()).state === 'in-sync';
    });
    this.#pacer.stop();
    await this.#primary.compare(disk, false);
  }

  async job(): Promise<MirrorJob> {
    return (await this.#kvm.mirror.jobs(name))[0]!;
  }

  async gate(): Promise<Extract<MirrorStatus, { role: 'primary' }>> {
    return (await this.#primary.status()).find((one) => one.role === 'primary')!;
  }

  /** Sends requests through the guest's device, in the syntax of qemu-io. */
  async request(...lines: readonly string[]): Promise<void> {
    const client = await connectQmp(join(this.dir, name, 'reset.sock'), { timeout_ms });
    try {
      const devices = await client.execute('query-block', undefined, timeout_ms);
      const device = (devices as { qdev: string; inserted?: object }[]).find(
        ({ inserted }) => inserted,
      )?.qdev;
      for (const line of lines) {
        const args = { 'command-line': `qemu-io -d ${device} "${line}"` };
        const error = await client.execute('human-monitor-command', args, timeout_ms);
        if (error !== '') throw new Error(`${line}: ${error}`);
      }
    } finally {
      client.close();
    }
  }

  /** The number of successful writes that the guest has reported on its console. */
  get writes(): number {
    return fs.readFileSync(join(this.dir, name, 'console.log'), 'latin1').split('+').length - 1;
  }

  get used_mib(): readonly number[] {
    return this.images.map((image) => Math.round((fs.statSync(image).blocks * 512) / mib));
  }

  get gate_log(): string {
    return fs.readFileSync(join(this.dir, '0', 'gate.log'), 'utf8');
  }

  /** Stops the guest. @throws unless the replicas are identical */
  async stopAndCompare(): Promise<void> {
    await waitFor('a write of the guest', timeout_ms, () => this.writes > 0);
    await this.#kvm.pause(name, timeout_ms);
    await this.#kvm.stop(name, 0);
    execFileSync('qemu-img', ['compare', '-U', '-f', 'raw', '-F', 'raw', ...this.images], {
      encoding: 'utf8',
    });
  }

  async close(): Promise<void> {
    this.#pacer?.stop();
    await Promise.all(this.keepers.map((keeper) => keeper.close()));
    fs.rmSync(this.dir, { recursive: true });
  }
}

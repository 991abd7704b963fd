/**
 * A test setup for the disk gate, the process that replicates the writes of mirrored disks. It uses real
 * processes: the primary's and the secondary's gate, qemu-storage-daemon, and QEMU with a guest that keeps
 * writing.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { linkSync } from 'node:fs';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { connectQmp, type QmpClient } from '../../drivers/hypervisor/kvm/qmp.ts';
import { findProgram } from '../../drivers/process/program-path.ts';
import { waitFor } from '../../drivers/testing/wait-for.ts';
import { tlsIdentity } from '../tls-identity.ts';
import { testCertificate } from './certificate.ts';
import { Controller, type Fields } from './controller.ts';
import { writerGuest, writtenNumber } from './writer-guest.ts';

export const timeout_ms = 30_000;
export const size_bytes = 1 << 20;
export const disk = '11111111-2222-3333-4444-555555555555';
const instance = '6f1d3ad4-9b0e-4a6e-8a53-1f0a3c1d2b11';
const gate_main = fileURLToPath(new URL('../main.ts', import.meta.url));

/** Returns the reason to skip a test if one of the programs is missing, and otherwise false. */
export async function missingForLab(...programs: readonly string[]): Promise<string | false> {
  for (const program of programs) {
    if ((await findProgram(program)) === null)
      return `needs ${program} (Debian packages qemu-system-x86, qemu-utils)`;
  }
  return false;
}

export class Lab {
  readonly dir: string;
  readonly #children: ChildProcess[] = [];
  readonly #certificates = { primary: testCertificate('ed25519'), replica: testCertificate('ed25519') };
  #supervisor: ChildProcess | null = null;
  primary!: Controller;
  replica!: Controller;
  /** The PID of the primary's gate. */
  gate_pid = 0;
  #port = 0;
  #exports = 0;
  qemu!: QmpClient;
  /** The number of BLOCK_JOB_ERROR events from QEMU. */
  job_errors = 0;

  private constructor(dir: string) {
    this.dir = dir;
  }

  static async start(t: TestContext): Promise<Lab> {
    const lab = new Lab(await mkdtemp(join(tmpdir(), 'gate-lab-')));
    t.after(() => lab.#end());
    for (const [name, { cert, key }] of Object.entries(lab.#certificates)) {
      await writeFile(lab.path(`${name}.cert`), cert);
      await writeFile(lab.path(`${name}.key`), key, { mode: 0o600 });
    }
    const image = writerGuest(size_bytes);
    await writeFile(lab.path('a.img'), image);
    await writeFile(lab.path('b.img'), Buffer.alloc(size_bytes));
    lab.#spawn(process.execPath, lab.#gateArguments('replica', '--listen', '127.0.0.1:0'));
    lab.replica = await Controller.connect(lab.path('replica.control'));
    lab.#port = ((await lab.replica.ask('status'))['listen'] as { port: number }).port;
    await lab.#startSupervisor();
    await lab.startPrimaryGate();
    return lab;
  }

  path(name: string): string {
    return join(this.dir, name);
  }

  #gateArguments(name: string, ...more: readonly string[]): readonly string[] {
    const of = (what: string) => this.path(`${name}.${what}`);
    return [gate_main, '--control', of('control'), '--cert', of('cert'), '--key', of('key'), ...more];
  }

  #spawn(program: string, argv: readonly string[], fd?: number): ChildProcess {
    const stdio = ['pipe', 'inherit', 'pipe', ...(fd === undefined ? [] : [fd])] as const;
    const child = spawn(program, argv, { stdio: [...stdio] });
    this.#children.push(child);
    // Drain standard error, because the child would block once the pipe is full.
    child.stderr?.resume();
    child.on('error', (error) => child.emit('exit', null, error.message));
    return child;
  }

  /**
   * Starts a shell that holds the disk's listening socket, and starts a new gate for every line on its input.
   */
  async #startSupervisor(): Promise<void> {
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(this.path('made'), resolve));
    // Link the socket to a second path, because closing the server below removes the original path.
    linkSync(this.path('made'), this.path('disk'));
    const { fd } = (server as unknown as { readonly _handle: { readonly fd: number } })._handle;
    const gate = this.#gateArguments('primary', '--fd', `3=${this.path('disk')}`);
    const script = 'while read go; do "$@" & echo "pid $!" >&2; done; kill $! 2>/dev/null; wait';
    this.#supervisor = this.#spawn('sh', ['-c', script, 'sh', process.execPath, ...gate], fd);
    await new Promise((resolve) => server.close(resolve));
  }

  async startPrimaryGate(): Promise<void> {
    let said = '';
    const onData = (chunk: Buffer) => {
      said += chunk.toString();
    };
    this.#supervisor?.stderr?.on('data', onData);
    this.#supervisor?.stdin?.write('go\n');
    const pid = await waitFor('the gate', timeout_ms, () => /^pid (\d+)$/m.exec(said)?.[1]);
    await waitFor('the gate to listen', timeout_ms, () => said.includes('gate started'));
    this.primary = await Controller.connect(this.path('primary.control'));
    this.gate_pid = Number(pid);
  }

  #fingerprint(name: 'primary' | 'replica'): string {
    const { cert, key } = this.#certificates[name];
    return tlsIdentity(cert, key, name).fingerprint;
  }

  #identity(epoch: number): Fields {
    return { cluster: 'lab', instance, disk, epoch, replica: 'n2', size_bytes };
  }

  tellPrimary(epoch: number): Promise<Fields> {
    return this.primary.ask('primary', {
      ...this.#identity(epoch),
      socket: this.path('disk'),
      peer: { host: '127.0.0.1', port: this.#port, fingerprint: this.#fingerprint('replica') },
      patience_ms: 500,
      withdrawn_epoch: 0,
    });
  }

  tellReplica(epoch: number, export_socket: string): Promise<Fields> {
    return this.replica.ask('replica', {
      ...this.#identity(epoch),
      peer_fingerprint: this.#fingerprint('primary'),
      export: { socket: export_socket, name: disk },
      closed_epoch: 0,
    });
  }

  mode(mode: string, epoch: number): Promise<Fields> {
    return this.primary.ask('mode', { disk, mode, epoch });
  }

  async compare(...roles: readonly ('primary' | 'replica')[]): Promise<void> {
    for (const role of roles) await this[role].ask('compare', { role, disk, on: true });
  }

  fence(epoch: number): Promise<Fields> {
    return this.replica.ask('close-door', { disk, epoch, export_gone: false });
  }

  /** Exports the secondary replica (b.img) over NBD on a new socket, and resolves when the export listens. */
  async startExport(blkdebug: Fields | null = null): Promise<{ socket: string; process: ChildProcess }> {
    this.#exports += 1;
    const socket = this.path(`export-${this.#exports}`);
    const file = { driver: 'file', 'node-name': 'f', filename: this.path('b.img') };
    const below = blkdebug === null ? 'f' : 'e';
    const nodes = [
      file,
      ...(blkdebug === null ? [] : [{ driver: 'blkdebug', 'node-name': 'e', image: 'f', ...blkdebug }]),
      { driver: 'raw', 'node-name': 'r', file: below },
    ];
    const process = this.#spawn('qemu-storage-daemon', [
      ...nodes.flatMap((node) => ['--blockdev', JSON.stringify(node)]),
      '--nbd-server',
      `addr.type=unix,addr.path=${socket},max-connections=0`,
      '--export',
      `type=nbd,id=e,node-name=r,name=${disk},writable=on,writethrough=on`,
    ]);
    await waitFor('the export', timeout_ms, async () => {
      const probe = connect(socket);
      return new Promise<boolean>((resolve) => {
        probe.once('data', () => resolve(true)).once('error', () => resolve(false));
      }).finally(() => probe.destroy());
    });
    return { socket, process };
  }

  /**
   * Starts the guest with its disk mirrored through the gates. Resolves when the mirror job has emitted
   * `event` and the guest is writing.
   */
  async startGuest(event = 'BLOCK_JOB_READY'): Promise<void> {
    const d0 = { driver: 'raw', 'node-name': 'd0', file: 'f0' };
    const f0 = { driver: 'file', 'node-name': 'f0', filename: this.path('a.img'), locking: 'off' };
    this.#spawn('qemu-system-x86_64', [
      '-M',
      'pc',
      '-m',
      '4',
      '-nodefaults',
      '-no-user-config',
      '-display',
      'none',
      '-S',
      '-accel',
      'tcg,tb-size=16',
      '-serial',
      `file:${this.path('serial')}`,
      '-blockdev',
      JSON.stringify(f0),
      '-blockdev',
      JSON.stringify(d0),
      '-device',
      'virtio-blk-pci,drive=d0,bootindex=0,romfile=',
      '-qmp',
      `unix:${this.path('qmp')},server=on,wait=off`,
    ]);
    this.qemu = await waitFor('QEMU', timeout_ms, () =>
      connectQmp(this.path('qmp'), { timeout_ms }).catch(() => null),
    );
    this.qemu.onEvent(({ event }) => {
      if (event === 'BLOCK_JOB_ERROR') this.job_errors += 1;
    });
    const ready = this.qemu.waitEvent(event, timeout_ms);
    await this.qemu.execute('blockdev-add', {
      driver: 'nbd',
      'node-name': 't0',
      server: { type: 'unix', path: this.path('disk') },
      export: disk,
      'reconnect-delay': 4294967295,
    });
    await this.qemu.execute('blockdev-mirror', {
      'job-id': 'm0',
      device: 'd0',
      target: 't0',
      sync: 'full',
      'copy-mode': 'write-blocking',
      'on-target-error': 'stop',
    });
    await ready;
    await this.qemu.execute('cont');
    await this.moreAcks();
  }

  /** Returns how many writes the guest has seen succeed, and how many it has seen fail. */
  async acks(): Promise<{ readonly done: number; readonly failed: number }> {
    const text = await readFile(this.path('serial'), 'latin1');
    return { done: text.split('+').length - 1, failed: text.split('!').length - 1 };
  }

  /** Resolves with the milliseconds until the guest has had `count` writes acknowledged from now on. */
  async moreAcks(count = 3, wait_ms = timeout_ms): Promise<number> {
    const begun_ms = performance.now();
    const before = (await this.acks()).done;
    await waitFor('acknowledged writes', wait_ms, async () => (await this.acks()).done >= before + count);
    return performance.now() - begun_ms;
  }

  async images(): Promise<readonly [Buffer, Buffer]> {
    return [await readFile(this.path('a.img')), await readFile(this.path('b.img'))];
  }

  /**
   * Waits until the gate reports a stall, and checks that the guest is waiting for one write that has reached
   * the primary replica. Returns the number of acknowledged writes.
   */
  async stalled(): Promise<number> {
    await this.primary.event('stalled');
    const { done, failed } = await this.acks();
    const [a, b] = await this.images();
    if (failed !== 0 || writtenNumber(a) !== done + 1 || writtenNumber(b) < done)
      throw new Error(
        `${done} acknowledged, ${failed} failed, disks have ${writtenNumber(a)} and ${writtenNumber(b)}`,
      );
    return done;
  }

  /**
   * Returns whether the mirror job is in sync. QEMU 7.2 has no field for that, so it is derived from the
   * job's state and the dirty bitmap.
   */
  async inSync(): Promise<boolean> {
    const nodes = (await this.qemu.execute('query-named-block-nodes')) as Fields[];
    const bitmaps = nodes.find((node) => node['node-name'] === 'd0')?.['dirty-bitmaps'] as
      | Fields[]
      | undefined;
    const [job] = (await this.qemu.execute('query-block-jobs')) as Fields[];
    return (
      job !== undefined &&
      job['status'] === 'ready' &&
      job['paused'] === false &&
      job['offset'] === job['len'] &&
      (bitmaps ?? []).every((bitmap) => 'name' in bitmap || bitmap['count'] === 0)
    );
  }

  /**
   * Pauses the guest, compares both disk images, and resumes the guest. Returns whether the images are equal.
   */
  async sameImages(): Promise<boolean> {
    await this.qemu.execute('stop');
    const [a, b] = await this.images();
    await this.qemu.execute('cont');
    return a.equals(b);
  }

  async #end(): Promise<void> {
    for (const controller of [this.primary, this.replica]) controller?.close();
    this.qemu?.close();
    this.#supervisor?.stdin?.end();
    for (const child of this.#children) {
      if (child !== this.#supervisor) child.kill('SIGKILL');
      if (child.exitCode === null && child.signalCode === null)
        await new Promise((resolve) => child.once('exit', resolve));
    }
    await rm(this.dir, { recursive: true });
  }
}

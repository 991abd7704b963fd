/**
 * A test setup with two disk gates (which replicate the writes of mirrored disks) in this process, connected
 * by real sockets and TLS. A stand-in for QEMU talks to the primary's gate, and a fake NBD export is behind
 * the secondary's gate.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { waitFor } from '../../drivers/testing/wait-for.ts';
import { createRealEnv } from '../../runtime/real-env.ts';
import { type Gate, startGate } from '../gate.ts';
import { testIdentity } from './certificate.ts';
import { Controller, type Fields } from './controller.ts';
import { FakeExport } from './fake-export.ts';
import { NbdClient } from './nbd-client.ts';

export const timeout_ms = 10_000;
export const size_bytes = 1 << 20;
export const identity = {
  cluster: 'lab',
  instance: '6f1d3ad4-9b0e-4a6e-8a53-1f0a3c1d2b11',
  disk: '11111111-2222-3333-4444-555555555555',
  epoch: 4,
  replica: 'n2',
  size_bytes,
};
export const block = (byte: number): Buffer => Buffer.alloc(4096, byte);
const env = createRealEnv('test', 'error');
export const keys = {
  primary: testIdentity('ed25519'),
  replica: testIdentity('ec'),
  stranger: testIdentity(),
};

export class Rig {
  readonly dir: string;
  readonly #t: TestContext;
  readonly #gates: Gate[] = [];
  primary!: Controller;
  replica!: Controller;
  storage!: FakeExport;
  port = 0;

  constructor(t: TestContext, dir: string) {
    this.dir = dir;
    this.#t = t;
    t.after(async () => {
      for (const controller of [this.primary, this.replica]) controller.close();
      await this.storage.close();
      await Promise.all(this.#gates.map((gate) => gate.close()));
      await rm(dir, { recursive: true });
    });
  }

  /** Starts both gates, without configuring any disk. */
  static async start(t: TestContext): Promise<Rig> {
    const rig = new Rig(t, await mkdtemp(join(tmpdir(), 'gate-')));
    rig.storage = await FakeExport.start(rig.path('export'), size_bytes);
    rig.replica = await rig.#gate('replica');
    rig.primary = await rig.#gate('primary');
    return rig;
  }

  /** Starts both gates, and configures the disk on each. */
  static async joined(t: TestContext): Promise<Rig> {
    const rig = await Rig.start(t);
    await rig.tellReplica();
    await rig.tellPrimary();
    return rig;
  }

  async #gate(name: 'primary' | 'replica'): Promise<Controller> {
    const gate = await startGate({
      control: this.path(`${name}.control`),
      listen: name === 'replica' ? { host: '127.0.0.1', port: 0 } : null,
      identity: keys[name],
      inherited: new Map(),
      env,
    });
    this.#gates.push(gate);
    if (gate.listen !== null) this.port = gate.listen.port;
    return Controller.connect(this.path(`${name}.control`));
  }

  /** Replaces the primary's gate with a new one that has no disk configured. */
  async restartPrimary(): Promise<void> {
    this.primary.close();
    await this.#gates.pop()?.close();
    this.primary = await this.#gate('primary');
  }

  path(name: string): string {
    return join(this.dir, name);
  }

  tellPrimary(given: Fields = {}): Promise<Fields> {
    return this.primary.ask('primary', {
      ...identity,
      socket: this.path('disk'),
      peer: { host: '127.0.0.1', port: this.port, fingerprint: keys.replica.fingerprint },
      patience_ms: 200,
      withdrawn_epoch: 0,
      ...given,
    });
  }

  tellReplica(given: Fields = {}): Promise<Fields> {
    return this.replica.ask('replica', {
      ...identity,
      peer_fingerprint: keys.primary.fingerprint,
      closed_epoch: 0,
      ...given,
      export: { socket: this.path('export'), name: 'e', ...(given['export'] as Fields) },
    });
  }

  peer(fingerprint: string): Fields {
    return { host: '127.0.0.1', port: this.port, fingerprint };
  }

  mode(mode: string, epoch: number): Promise<Fields> {
    return this.primary.ask('mode', { disk: identity.disk, mode, epoch });
  }

  fence(epoch: number, export_gone = false): Promise<Fields> {
    return this.replica.ask('close-door', { disk: identity.disk, epoch, export_gone });
  }

  qemu(name = identity.disk, socket = 'disk'): NbdClient {
    const client = new NbdClient(this.path(socket), name);
    this.#t.after(() => client.close());
    return client;
  }

  /** Starts a write, and waits until the export has received it and is holding back the reply. */
  async heldWrite(qemu: NbdClient): Promise<{ readonly written: Promise<number> }> {
    this.storage.behaviour = 'hold';
    const written = qemu.write(0, block(7));
    await waitFor('the write at the export', timeout_ms, () => this.storage.held.length > 0);
    return { written };
  }
}

/** Returns whether a promise is still pending after a status request to both gates has been answered. */
export async function isPending(rig: Rig, promise: Promise<unknown>): Promise<boolean> {
  const nothing = Symbol('pending');
  await Promise.all([rig.primary.ask('status'), rig.replica.ask('status')]);
  return (await Promise.race([promise, Promise.resolve(nothing)])) === nothing;
}

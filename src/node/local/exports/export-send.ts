/**
 * Captures the disks of an instance on this node at one instant, and sends them to the node that stores the
 * export.
 */

import type { Instance } from '../../../config/model.ts';
import { overlapped } from '../../../drivers/storage/copy/visit-chunks.ts';
import { volume_chunks } from '../../../drivers/storage/copy/volume-sides.ts';
import { accessPath } from '../../../drivers/storage/types.ts';
import type { NodeVerbs } from '../../../ops/verbs/node-verbs.ts';
import { hypervisorOf } from '../../base/host/drivers.ts';
import { type ActionContext, type Actions, type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { type Capture, type CapturedDisk, watchDoubt, withCapture } from '../disks/capture.ts';
import { copying, reporter } from '../disks/copy-control.ts';
import { dump_timeout_ms, osRunOf, resumeInCapture } from '../guests/instance.ts';
import { type Chunk, copyChunks, cutIntoChunks, packChunk, patientAsk } from './export-chunks.ts';

type SendArgs = NodeVerbs['export.send']['args'];

/**
 * One attempt to send the disks of an export. A repeated step starts from the beginning, because it captures
 * the disks at a different instant.
 */
class Upload {
  copied_bytes = 0;
  readonly #world: ActionWorld;
  readonly #args: SendArgs;
  readonly #ctx: ActionContext;
  readonly #draft: { readonly name: string; readonly attempt: string };
  readonly #ask: ActionWorld['ask'];

  constructor(world: ActionWorld, args: SendArgs, ctx: ActionContext) {
    this.#world = world;
    this.#args = args;
    this.#ctx = ctx;
    this.#draft = { name: args.name, attempt: world.env.uuid() };
    this.#ask = patientAsk(world, ctx);
  }

  /**
   * Sends all disks. Resolves to the size in bytes of the file (dump) written for each disk, once all these
   * files are durably stored.
   */
  async sendAll({ disks }: Capture): Promise<readonly number[]> {
    const { to, by_script } = this.#args;
    await this.#ask(to, 'export.open', this.#draft);
    const sizes: number[] = [];
    for (const disk of disks) {
      const is_state = this.#world.state.get('disks', disk.spec.uuid)?.role !== undefined;
      const size_bytes = await (by_script && !is_state ? this.#sendDump(disks, disk) : this.#sendRaw(disk));
      await this.#ask(to, 'export.finish', { ...this.#draft, file: disk.spec.uuid, size_bytes });
      sizes.push(size_bytes);
    }
    return sizes;
  }

  async #sendRaw({ spec, source }: CapturedDisk): Promise<number> {
    const size_bytes = spec.size * 2 ** 20;
    const control = copying(this.#world, this.#ctx, `copying disk ${spec.index}`, size_bytes);
    const write = (bytes: Uint8Array, offset: number) => this.#put(spec.uuid, { offset, bytes });
    // The other node syncs by itself, and at `export.finish`.
    const target = { write, sync: async () => undefined };
    await this.#world.drivers.backup.withChunks(source, size_bytes, this.#ctx.signal, (reader) =>
      copyChunks(reader, size_bytes, target, control),
    );
    return size_bytes;
  }

  async #sendDump(all: readonly CapturedDisk[], { spec }: CapturedDisk): Promise<number> {
    const disks = all.map(({ spec: { uuid, mode, size }, source }) => ({
      uuid,
      mode,
      size_mib: size,
      path: accessPath(source),
    }));
    const args = {
      instance: this.#args.instance,
      reinstall: false,
      force_variant: true,
      osparams: {},
    } as const;
    const run = { ...osRunOf(this.#world, args, disks, 'export'), timeout_ms: dump_timeout_ms };
    const text = `exporting disk ${spec.index}`;
    let total: number | null = null;
    let done = 0;
    const sink = {
      expect(bytes: number) {
        total = bytes;
      },
      take: async (dump: AsyncIterable<Uint8Array>) => {
        const put = (chunk: Chunk) => this.#put(spec.uuid, chunk);
        const report = reporter(this.#world.env, this.#ctx);
        for await (done of overlapped(cutIntoChunks(dump), volume_chunks.concurrency, put))
          report(text, done, total && Math.max(total, done));
      },
    };
    await this.#world.drivers.os.exportDisk(run, spec.index, sink, this.#ctx.signal);
    return done;
  }

  /** Resolves to the offset of the chunk's end. */
  async #put(file: string, { offset, bytes }: Chunk): Promise<number> {
    const { to, compress } = this.#args;
    const chunk = await packChunk(this.#world.drivers, bytes, compress && to !== this.#world.node_uuid);
    await this.#ask(to, 'export.put', { ...this.#draft, file, offset, chunk });
    this.copied_bytes += bytes.length;
    return offset + bytes.length;
  }
}

/**
 * Returns whether the guest, which was started paused, has not run yet. It may have run if this step is being
 * repeated.
 */
async function isUntouched({ drivers }: ActionWorld, { uuid, name, hypervisor }: Instance): Promise<boolean> {
  const driver = hypervisorOf(drivers, hypervisor);
  const guest = (await driver.list()).find((each) => each.uuid === uuid);
  if (guest === undefined) throw new Error(`instance ${name} ended after it was restarted for the export`);
  return (await driver.isStartedPaused?.(name)) ?? guest.state === 'paused';
}

export const sendDisks: Actions['export.send'] = async (world, args, ctx) => {
  const instance = instanceOf(world, args.instance);
  const { paused_epoch: epoch } = args;
  const untouched = epoch !== null && (await isUntouched(world, instance));
  let time: number | undefined;
  async function atInstant(): Promise<void> {
    time = world.env.wall_s();
    // Resume the guest that was started paused. This goes through the start code, which also checks that this
    // node still owns the instance.
    if (epoch !== null)
      await resumeInCapture(world, { instance: instance.uuid, epoch, hvparams: {}, paused: false }, ctx);
  }
  const options = { freeze: !untouched, whole: args.by_script, signal: ctx.signal, atInstant };
  const doubtSoFar = watchDoubt(world, instance.uuid);
  return await withCapture(world, instance, options, async (capture) => {
    time ??= world.env.wall_s();
    const upload = new Upload(world, args, ctx);
    const dump_bytes = await upload.sendAll(capture);
    const consistency = untouched ? 'stopped' : capture.consistency;
    const doubt = doubtSoFar();
    return { time, consistency, dump_bytes, copied_bytes: upload.copied_bytes, ...(doubt && { doubt }) };
  });
};

/**
 * Compares sequential durable writes of 4 KiB in a real guest, on a disk that is mirrored between two hosts
 * and on one that is not. The two are measured alternately in one run. Both ways to make a write durable are
 * covered: the guest uses `O_DSYNC` (a write and a flush), or its disk has no cache
 * (`disk_cache=writethrough`, one request).
 */

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import type { Lab, LabNode } from '../cli/lab/lab.ts';
import { type ApiClient, connectApi } from '../src/node/services/api/api-client.ts';
import { until } from './clock.ts';
import type { BenchContext, Figure } from './figure.ts';
import { emitRatio, measureSeries } from './measure.ts';
import { settled, withLab } from './skein-lab.ts';

const block_bytes = 4096;
const disk_mib = 64;
const timeout_ms = 120_000;

const ways = [
  { name: 'O_DSYNC', disk_cache: 'default', oflag: 'direct,dsync' },
  { name: 'writethrough', disk_cache: 'writethrough', oflag: 'direct' },
] as const;

/**
 * Packs this host's `dd` and its libraries into a tar file, because the `dd` of busybox does not support
 * `O_DSYNC`.
 */
export function packDd(dir: string): string {
  const file = join(dir, 'dd.tar');
  const options = { encoding: 'utf8', timeout: timeout_ms } as const;
  const libraries = execFileSync('ldd', ['/bin/dd'], options).match(/(?<=\s\/)\S+/g) ?? [];
  execFileSync('tar', ['-C', '/', '-chf', file, 'bin/dd', ...libraries], options);
  return file;
}

/** Creates a guest with a boot disk and a second disk to write to. */
export async function addGuest(
  client: ApiClient,
  name: string,
  where: Readonly<Record<string, unknown>>,
): Promise<void> {
  const op = {
    OP_ID: 'OP_INSTANCE_CREATE',
    mode: 'create',
    instance_name: name,
    os_type: 'skein-busybox+default',
    osparams: { count: 'no' },
    disks: [{ size: disk_mib }, { size: disk_mib }],
    nics: [],
    beparams: { memory: 128 },
    ...where,
  };
  const { jobs } = await client.call('submit', { request_id: crypto.randomUUID(), jobs: [{ ops: [op] }] });
  const { status } = await client.call('job.watch', { job: jobs[0]! }, { timeout_ms });
  if (status !== 'success') throw new Error(`${name} could not be made: ${status}`);
}

/** Runs commands in a guest's shell through its serial console. */
export class Shell {
  readonly #client: ApiClient;
  readonly #write: (text: string) => void;
  #said = '';

  private constructor(client: ApiClient, write: (text: string) => void) {
    this.#client = client;
    this.#write = write;
  }

  static async open(node: Pick<LabNode, 'socket'>, name: string): Promise<Shell> {
    const client = await connectApi(node.socket);
    const { stream } = await client.attachConsole(name, 10_000);
    const shell = new Shell(client, (text) => stream.write(Buffer.from(text)));
    stream.onData((bytes) => {
      shell.#said += Buffer.from(bytes).toString('latin1');
    });
    await until('a shell', timeout_ms, 1_000, () => {
      shell.#write('\n');
      return shell.#said.includes('# ') ? true : null;
    });
    return shell;
  }

  /** Runs the command, waits until its output matches `pattern`, and returns the match. */
  async ask(command: string, pattern: RegExp): Promise<RegExpExecArray> {
    this.#said = '';
    this.#write(`${command}\n`);
    const found = until(`an answer to ${command}`, timeout_ms, 20, () => pattern.exec(this.#said));
    return found.catch((error: Error) => {
      throw new Error(`${error.message}; it said ${JSON.stringify(this.#said.slice(-400))}`);
    });
  }

  close(): void {
    this.#client.close();
  }
}

/** Unpacks {@link packDd}'s file from the CD-ROM, which comes before the disks. */
export async function unpackDd(shell: Shell): Promise<void> {
  const unpack = 'mkdir -p /gnu/dev && tar -C /gnu -xf /dev/vda && mount --bind /dev /gnu/dev';
  await shell.ask(`${unpack}; echo status=$?`, /status=0/);
}

export async function writesPerSecond(
  shell: Shell,
  count: number,
  oflag: string,
  bytes = block_bytes,
): Promise<number> {
  const command = `chroot /gnu /bin/dd if=/dev/zero of=/dev/vdc bs=${bytes} count=${count} oflag=${oflag}`;
  const [, seconds] = await shell.ask(command, new RegExp(`${count * bytes} bytes .* copied, ([\\d.]+) s`));
  return count / Number(seconds);
}

async function inSync(node: LabNode, name: string): Promise<void> {
  await until(`the copies of ${name} in sync`, timeout_ms, 200, async () => {
    const { rows } = await node.call('query', { resource: 'instance', names: [name] });
    return rows[0]?.mirror === 'in sync' ? true : null;
  });
}

async function measure(context: BenchContext, lab: Lab, way: (typeof ways)[number]): Promise<void> {
  const { leader, followers } = await settled(lab);
  const [home, second] = followers.map(({ name }) => name);
  const client = await connectApi(leader.socket);
  const hvparams = {
    disk_cache: way.disk_cache,
    cdrom_image_path: packDd(lab.dir),
    cdrom_disk_type: 'paravirtual',
  };
  await addGuest(client, 'alone', { hvparams, disk_template: 'file', pnode: home! });
  await addGuest(client, 'both', { hvparams, disk_template: 'mirror', pnode: home!, snode: second! });
  client.close();
  await inSync(leader, 'both');
  const shells = await Promise.all(['alone', 'both'].map((name) => Shell.open(leader, name)));
  for (const shell of shells) await unpackDd(shell);
  const [alone, both] = shells as [Shell, Shell];
  const count = context.quick ? 300 : 600;
  const plain = measureSeries(context, `mirror/${way.name}: writes a second, one copy`, 'count');
  const mirrored = measureSeries(context, `mirror/${way.name}: writes a second, two copies`, 'count');
  for (let round = 0; round < context.trials; round += 1) {
    context.signal.throwIfAborted();
    plain.add(await writesPerSecond(alone, count, way.oflag));
    mirrored.add(await writesPerSecond(both, count, way.oflag));
  }
  await inSync(leader, 'both');
  for (const shell of shells) shell.close();
  const note = `${block_bytes} bytes each, ${count} a round, durable`;
  emitRatio(context, `mirror/${way.name}: two copies beside one`, mirrored.emit(note) / plain.emit(note), {
    kind: 'at-least',
    value: 0.65,
  });
}

export const mirror: Figure = {
  name: 'mirror',
  summary: 'durable 4 KiB writes in a guest, mirrored between two hosts, beside one that is not',
  root: true,
  needs: [['qemu-system-x86_64', 'qemu-system-x86']],
  async run(context) {
    for (const way of ways) await withLab((lab) => measure(context, lab, way), 'kvm');
  },
};

/**
 * Compares the disk I/O of a Skein guest with that of the same QEMU started by hand on a disk of the same
 * kind. The two take turns in one run.
 *
 *     node bench/guest-io.ts [--trials N]
 *       measures rbd in a lab with its own Ceph.
 *     node bench/guest-io.ts --lvm [--trials N]
 *       measures plain on a User-Mode Linux host.
 *     node bench/guest-io.ts --socket /run/skein/api.sock --node NAME --template plain [--trials N]
 *       measures a template whose disks have a path. Run it on that node. It adds two instances
 *       and removes them again.
 */
import { execFile, spawn } from 'node:child_process';
import { join } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { hostArgv, packageRoot } from '../cli/lab/host.ts';
import { isShared, usesBlockDevices } from '../src/config/disk-templates.ts';
import { connectApi } from '../src/node/services/api/api-client.ts';
import { shellWord } from '../src/text/escape.ts';
import type { CleanUp } from '../test/cluster/support.ts';
import { ceph_user, isolateFromRealCeph } from '../test/hosts/support/ceph.ts';
import { withCephLab } from '../test/hosts/support/ceph-lab.ts';
import { ok, withUmlHosts } from '../test/hosts/support/uml-hosts.ts';
import { until } from './clock.ts';
import type { Measurement } from './figure.ts';
import { emitRatio, measureSeries } from './measure.ts';
import { table } from './report.ts';

interface Place {
  readonly socket: string;
  readonly node: string;
  readonly template: string;
  /** The network namespace of the node. */
  readonly namespace: string | null;
  /** Converts an entry of `disk.paths` to the file name that QEMU opens. */
  fileOf(path: string): string;
}

/** Runs `dd` in a guest, and resolves to the seconds that it took. */
type TimeDd = (operands: string) => Promise<number>;

const timeout_ms = 90_000;
const memory_mib = 128;
/** Both disks have no write cache, so each write is durable when it returns. */
const loads = [
  {
    name: '4 KiB synchronous writes a second',
    count: 200,
    dd: 'if=/dev/zero of=/dev/vdb bs=4k oflag=direct',
  },
  { name: 'sequential writes, MiB a second', count: 32, dd: 'if=/tmp/data of=/dev/vdb bs=1M oflag=direct' },
  { name: 'sequential reads, MiB a second', count: 32, dd: 'if=/dev/vdb of=/dev/null bs=1M iflag=direct' },
] as const;

async function ddOnConsole(write: (text: string) => void, said: { text: string }): Promise<TimeDd> {
  await until('a shell', timeout_ms, 1_000, () => {
    write('\n');
    return said.text.includes('# ') ? true : null;
  });
  const timeDd: TimeDd = async (operands) => {
    said.text = '';
    write(`time dd ${operands}\n`);
    const answer = await until(`dd ${operands}`, timeout_ms, 100, () =>
      /dd: .*\n|real\s+(\d+)m ([\d.]+)s/.exec(said.text),
    );
    if (answer[1] === undefined) throw new Error(answer[0]);
    return 60 * Number(answer[1]) + Number(answer[2]);
  };
  // Prepare random data, because storage may skip blocks of zeros.
  write('mkdir -p /tmp\n');
  await timeDd('if=/dev/urandom of=/tmp/data bs=1M count=32');
  return timeDd;
}

async function startBySkein(t: CleanUp, { socket }: Place, name: string): Promise<TimeDd> {
  const client = await connectApi(socket);
  t.after(async () => client.close());
  const { stream } = await client.attachConsole(name, 10_000);
  const said = { text: '' };
  stream.onData((bytes) => (said.text += Buffer.from(bytes).toString('latin1')));
  return ddOnConsole((text) => stream.write(Buffer.from(text)), said);
}

function startByHand(t: CleanUp, place: Place, paths: readonly string[], accel: string): Promise<TimeDd> {
  // Skein never lets the host cache a shared disk or a block device.
  const cache = isShared(place.template) || usesBlockDevices(place.template) ? 'directsync' : 'writethrough';
  const [program = '', ...args] = hostArgv(place, [
    'qemu-system-x86_64',
    '-machine',
    `accel=${accel}`,
    '-m',
    String(memory_mib),
    '-nodefaults',
    '-display',
    'none',
    '-serial',
    'stdio',
    ...paths.flatMap((path) => ['-drive', `file=${place.fileOf(path)},format=raw,if=virtio,cache=${cache}`]),
  ]);
  const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  // If QEMU has ended, the wait for its answer reports that.
  child.stdin.on('error', () => undefined);
  const exited = new Promise((resolve) => child.once('exit', resolve));
  t.after(async () => {
    child.kill();
    await exited;
  });
  const said = { text: '' };
  child.stdout.on('data', (bytes: Buffer) => (said.text += bytes.toString('latin1')));
  return ddOnConsole((text) => child.stdin.write(text), said);
}

async function measure(t: CleanUp, place: Place, trials: number): Promise<readonly Measurement[]> {
  const skein = async (line: string) =>
    (
      await promisify(execFile)(join(packageRoot(), 'bin/skein'), [
        '--socket',
        place.socket,
        ...line.split(' '),
      ])
    ).stdout;
  const add = `instance add -t ${place.template} -n ${place.node} --disk 0:size=64m --disk 1:size=64m --no-nics --ignore-ipolicy`;
  const settings = `-o skein-busybox+default -O count=no -B memory=${memory_mib}m -H kvm:disk_cache=writethrough`;
  await Promise.all(
    ['bench-skein', '--no-start bench-by-hand'].map(async (rest) => {
      await skein(`${add} ${settings} ${rest}`);
      t.after(
        async () =>
          void (await skein(`instance remove --force --shutdown-timeout 0 ${rest.split(' ').at(-1)}`)),
      );
    }),
  );
  const paths = (await skein('instance list --no-headers -o disk.paths bench-by-hand')).trim().split(',');
  const accel = (await skein('instance list --no-headers -o accelerator bench-skein')).trim();
  const guests = await Promise.all([
    startBySkein(t, place, 'bench-skein'),
    startByHand(t, place, paths, accel),
  ]);
  const found: Measurement[] = [];
  const context = { emit: (each: Measurement) => void found.push(each) };
  for (const { name, count, dd } of loads) {
    const series = ['Skein', 'by hand'].map((who) =>
      measureSeries(context, `${place.template}: ${name}, ${who}`, 'count'),
    );
    for (let trial = 0; trial < trials; trial += 1)
      for (const at of trial % 2 === 0 ? [0, 1] : [1, 0])
        series[at]!.add(count / (await guests[at]!(`${dd} count=${count}`)));
    const ratio = series[0]!.emit() / series[1]!.emit();
    emitRatio(context, `${place.template}: ${name}, ratio`, ratio, { kind: 'at-least', value: 0.95 });
  }
  return found;
}

async function ownCeph(t: CleanUp): Promise<Place> {
  await isolateFromRealCeph();
  const { socket, name, namespace } = (await withCephLab(t, { nodes: 1, lease: 'default' })).lab.nodes[0]!;
  return {
    socket,
    node: name,
    namespace,
    template: 'rbd',
    fileOf: (image) => `rbd:rbd/${image}:id=${ceph_user}`,
  };
}

/** Runs this program inside a host that has the device mapper, and resolves to its report. */
async function onLvmHost(t: CleanUp, trials: number): Promise<string> {
  const host = (await withUmlHosts(t, 1))[0]!;
  await ok(host.sh(`vgcreate xenvg ${host.disks[0]}`));
  await ok(host.skein('cluster', 'init', 'bench', '--primary-ip', host.address));
  await ok(host.skein('cluster', 'modify', '--vg-name', 'xenvg', '--enabled-disk-templates', 'plain'));
  const place = `--socket /run/skein/api.sock --node ${host.name} --template plain`;
  return await ok(host.sh(`node ${shellWord(import.meta.filename)} ${place} --trials ${trials}`));
}

const text = { type: 'string' } as const;
const { values } = parseArgs({
  options: { socket: text, node: text, template: text, trials: text, lvm: { type: 'boolean' } },
});
const trials = Number(values.trials ?? 10);
const { socket, node, template } = values;
const cleaning: (() => Promise<void>)[] = [];
const t: CleanUp = { after: (clean) => void cleaning.unshift(clean) };
try {
  if ((socket ?? node ?? template) && !(socket && node && template))
    throw new Error('--socket, --node and --template must be given together');
  const given =
    socket && node && template ? { socket, node, template, namespace: null, fileOf: String } : null;
  if (values.lvm) console.log(await onLvmHost(t, trials));
  else console.log(table(await measure(t, given ?? (await ownCeph(t)), trials)).join('\n'));
} finally {
  for (const clean of cleaning) await clean();
}

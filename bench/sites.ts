/**
 * Benchmarks replication between two sites over a link of 100 Mbit/s with 50 ms of delay in each direction.
 * The baseline is a plain TCP copy over that link.
 */

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { rows, waitForJob } from '../test/cluster/support.ts';
import { diskPaths, writeAt } from '../test/hosts/sites/rounds/two-disk-guest.ts';
import { awaitIdle } from '../test/hosts/sites/rounds/world.ts';
import { skein } from '../test/hosts/support/record-backups.ts';
import { type TwoSites, withTwoSites } from '../test/hosts/support/two-sites.ts';
import { changeOnePercent, changingGuest } from './backup.ts';
import type { BenchContext, Figure } from './figure.ts';
import { measureSeries } from './measure.ts';

const link_mbit = 100;
const block_bytes = 1 << 16;

async function seconds(work: () => Promise<unknown>): Promise<number> {
  const began_ms = performance.now();
  await work();
  return (performance.now() - began_ms) / 1000;
}

async function plainCopy({ relay }: TwoSites, data: Buffer): Promise<void> {
  const server = createServer();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const address = await relay.expose('dr', '127.0.0.1', (server.address() as AddressInfo).port);
  connect(Number(address.split(':')[1]), '127.0.0.1').end(data);
  const [socket] = await once(server, 'connection');
  await once(socket.resume(), 'end');
  server.close();
}

async function measureFullCopy(context: BenchContext, sites: TwoSites, data: Buffer): Promise<void> {
  const share = (time_s: number): number => (100 * data.length) / time_s / (link_mbit * 125_000);
  const plain = measureSeries(context, 'sites/link used by plain TCP', '%');
  plain.add(share(await seconds(() => plainCopy(sites, data))));
  plain.emit();
  const full = measureSeries(context, 'sites/link used by a full copy', '%', { kind: 'at-least', value: 80 });
  await skein(sites.prod, 'replication add --to dr --all --every 1d');
  await skein(sites.prod, 'replication run');
  const first = (await rows(sites.prod, 'n1', 'job')).find(({ summary }) =>
    String(summary).includes('REPLICA_SEND'),
  )!;
  const job = await waitForJob(sites.prod, 'n1', Number(first.id));
  full.add(share(job.end_timestamp! - job.start_timestamp!));
  full.emit('from the start of the sending job to its end');
}

async function measureCycles(
  context: BenchContext,
  { prod, relay }: TwoSites,
  size_bytes: number,
): Promise<void> {
  const changed_bytes = Math.floor(size_bytes / block_bytes / 100) * block_bytes;
  const carried = (): number => relay.bytes.dr + relay.bytes.prod;
  for (const migrates of [false, true]) {
    const name = `sites/bytes ÷ changed blocks${migrates ? ', after a migration' : ''}`;
    const ratio = measureSeries(context, name, 'x', { kind: 'below', value: 1.1 });
    for (let round = 0; round < context.trials; round++) {
      context.signal.throwIfAborted();
      await changeOnePercent(prod.node('n1'));
      if (migrates) await skein(prod, `instance migrate -f -n n${2 - (round % 2)} web`);
      const before = carried();
      await skein(prod, 'replication run');
      ratio.add((carried() - before) / changed_bytes);
    }
    ratio.emit('both directions, with encryption');
  }
}

async function measureSwitches(context: BenchContext, sites: TwoSites): Promise<void> {
  const times = measureSeries(context, 'sites/planned switch', 's', {
    kind: 'below',
    value: 15,
    worst_too: true,
  });
  for (let round = 0; round < context.trials; round++) {
    context.signal.throwIfAborted();
    const [from, to] = round % 2 === 0 ? (['prod', 'dr'] as const) : (['dr', 'prod'] as const);
    times.add(await seconds(() => skein(sites[from], `site switch -f --shutdown-timeout 0 ${to}`)));
    await skein(sites[to], 'replication run');
    await awaitIdle(sites[to]);
  }
  times.emit('the whole command, for an idle guest that is stopped at once');
}

/**
 * Returns the boot sector of a guest that writes random data, which it first loads from its own disk. Zeros
 * would not do, because replication does not send them.
 */
function randomGuest(size_mib: number): Buffer {
  const sector = changingGuest(size_mib);
  // In place of the first three bytes: jmp 0x7d00
  sector.write('e9fd00', 'hex');
  // xor ax,ax; mov ds,ax; mov ah,0x42; mov si,dap; int 0x13; cli; xor ax,ax; jmp 0x7c03
  sector.write('31c08ed8b442be807ccd13fa31c0e9f2fe', 0x100, 'hex');
  // The BIOS disk address packet (`dap`): 127 sectors at address 0x10000, first read from sector 1.
  sector.write('10007f000000001001', 0x80, 'hex');
  return sector;
}

async function measure(context: BenchContext, sites: TwoSites): Promise<void> {
  const { prod, relay } = sites;
  const size_mib = context.quick ? 128 : 512;
  const data = randomBytes(size_mib << 20);
  randomGuest(size_mib).copy(data);
  await skein(
    prod,
    `instance add -t sharedfile -s ${size_mib} -n n1 --no-nics --no-install --no-start -B memory=32m web`,
  );
  await writeAt((await diskPaths(prod, 'web'))[0]!, data, 0);
  await skein(prod, 'instance startup web');
  relay.mbit = link_mbit;
  relay.delay_ms = 50;
  await measureFullCopy(context, sites, data);
  await measureCycles(context, sites, data.length);
  await measureSwitches(context, sites);
}

export const sites: Figure = {
  name: 'sites',
  summary: 'replication and a planned switch over a slow link, beside a plain TCP copy',
  root: false,
  needs: [
    ['qemu-nbd', 'qemu-utils'],
    ['qemu-system-x86_64', 'qemu-system-x86'],
  ],
  usual_trials: 3,
  async run(context) {
    const cleanups: (() => Promise<void>)[] = [];
    try {
      const after = (clean: () => Promise<void>): void => void cleanups.push(clean);
      await measure(
        context,
        await withTwoSites({ after }, { nodes: 2, hypervisor: 'kvm', lease: 'default' }),
      );
    } finally {
      await Promise.all(cleanups.map((clean) => clean()));
    }
  },
};

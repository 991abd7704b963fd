/** Compares the TCP throughput of a guest with and without a rate limit, on a User-Mode Linux host. */

import { guest, NetworkLab, switches } from '../test/hosts/support/network-lab.ts';
import type { BenchContext, Figure } from './figure.ts';
import { emitRatio, measureSeries } from './measure.ts';

/** Well below what an emulated guest reaches on such a host, even on a busy machine. */
const limit_mbit_s = 10;
const stream_s = 3;
const tolerance = 0.15;

async function measure(context: BenchContext, lab: NetworkLab): Promise<void> {
  const host = lab.hosts[0]!;
  const cases = switches.flatMap(({ name, net }) =>
    (['in', 'out'] as const).map((direction) => {
      const title = `nic-rate/${name}, ${direction}`;
      const [free, limited] = ['unlimited', 'limited'].map((how) =>
        measureSeries(context, `${title}, ${how}, Mbit/s`, 'count'),
      );
      return { title, address: `10.${net}.10.1`, direction, free: free!, limited: limited! };
    }),
  );
  for (let round = 0; round < context.trials; round += 1)
    for (const how of ['free', 'limited'] as const) {
      const rate = how === 'free' ? 'none' : `${limit_mbit_s}mbit`;
      for (const { nic } of switches) {
        await lab.skein(`instance modify --net ${nic}:rate_in=${rate},rate_out=${rate} ${guest}`);
        await lab.awaitLimits(
          host,
          nic,
          how === 'free' ? '' : `in ${limit_mbit_s}Mbit, out ${limit_mbit_s}Mbit`,
        );
      }
      for (const each of cases) {
        context.signal.throwIfAborted();
        each[how].add(await lab.throughput(host, each.address, each.direction, stream_s));
      }
    }
  for (const { title, free, limited } of cases) {
    free.emit();
    const deviation = Math.abs(limited.emit() / limit_mbit_s - 1);
    emitRatio(context, `${title}, deviation from the limit`, deviation, { kind: 'below', value: tolerance });
  }
}

export const nicRate: Figure = {
  name: 'nic-rate',
  summary: 'throughput of a guest with and without a rate limit, on Open vSwitch and on a Linux bridge',
  root: true,
  needs: [
    ['linux.uml', 'user-mode-linux'],
    ['ovs-vswitchd', 'openvswitch-switch'],
    ['socat', 'socat'],
  ],
  usual_trials: 3,
  async run(context) {
    const clean_ups: (() => Promise<void>)[] = [];
    try {
      const lab = await NetworkLab.start({ after: (each) => void clean_ups.unshift(each) }, 1);
      await lab.skein(lab.initLine('up1'));
      await lab.addGuest();
      await measure(context, lab);
    } finally {
      for (const cleanUp of clean_ups) await cleanUp();
    }
  },
};

/**
 * Benchmarks the cost of security groups and private networks, and how soon a change to them takes effect.
 */
import { runCommand } from '../src/drivers/process/run-command.ts';
import { scriptArgv } from './child.ts';
import type { Figure, Measurement } from './figure.ts';
import { measureDelays } from './guest-networks/delays.ts';
import { withLab } from './skein-lab.ts';

const isolated = ['unshare', '--net', '--mount', '--pid', '--fork', '--kill-child=KILL', '--mount-proc'];

export const guestNetworks: Figure = {
  name: 'guest-networks',
  summary: 'throughput, delays and CPU cost of security groups and private networks',
  root: true,
  needs: [
    ['iperf3', 'iperf3'],
    ['nft', 'nftables'],
    ['conntrack', 'conntrack'],
    ['dnsmasq', 'dnsmasq-base'],
    ['qemu-system-x86_64', 'qemu-system-x86'],
  ],
  usual_trials: 5,
  async run(context) {
    const { trials, signal } = context;
    for (const part of ['throughput', 'cost']) {
      const argv = [...isolated, ...scriptArgv(`guest-networks/${part}.ts`, String(trials))];
      const { stdout } = await runCommand(argv, { timeout_ms: 60_000 + trials * 20_000, signal });
      for (const line of stdout.trim().split('\n')) context.emit(JSON.parse(line) as Measurement);
    }
    await withLab((lab) => measureDelays(context, lab), 'kvm');
  },
};

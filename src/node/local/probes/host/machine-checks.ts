/**
 * Host checks for the devices, scripts and files that the cluster has recorded about this host or relies on.
 */

import { join } from 'node:path';
import { levelHasCommand } from '../../../../config/commands.ts';
import { hypervisorHas } from '../../../../config/hypervisors/index.ts';
import type { Node } from '../../../../config/model.ts';
import { sameData } from '../../../../config/store/canonical.ts';
import { hypervisorKey } from '../../../../ops/planning/requirements.ts';
import { lackedOobPrograms } from '../../admin/lacks.ts';
import { hostAccelerator } from '../../guests/host-resources.ts';
import type { Check, CheckWorld, Difference } from './check.ts';

const outdated = (id: string, what: string): Difference => ({
  id,
  severity: 'warning',
  text: `has other ${what} than the cluster has recorded`,
  remedy: 'The agent keeps trying to record them. Find the reason with "skein logs" on that host.',
  may_pass: true,
});

async function* records({ drivers, cluster, node }: CheckWorld): AsyncIterable<Difference> {
  const hooks = await drivers.hooks.list().catch(() => null);
  if (!sameData(hooks, node.hooks ?? [])) yield outdated('hooks', 'hooks');
  if (node.cpu_support === undefined || !levelHasCommand(cluster.feature_level, 'node-cpus')) return;
  const ask = cluster.enabled_hypervisors
    .map((name) => drivers.hypervisors.get(name)?.cpuSupport)
    .find(Boolean);
  // Errors are ignored here, because the checks of whether guests could start on this host already report a
  // QEMU that does not work.
  const found = await ask?.().catch(() => undefined);
  if (found && !sameData(found, node.cpu_support)) yield outdated('cpus', 'CPU models');
}

function* accelerator({ state, drivers, cluster, node, facts }: CheckWorld): Iterable<Difference> {
  const qemu = cluster.enabled_hypervisors.find((name) => hypervisorHas(name, 'qemu'));
  if (!node.vm_capable || !qemu || cluster.hvparams[qemu]?.['kvm_flag'] === 'disabled') return;
  const known = hostAccelerator(drivers.hypervisors);
  const remedy = 'Load the KVM module, and check that virtualization is enabled in the firmware.';
  const common = { id: 'kvm', remedy, avoid: true } as const;
  if (known?.accel === 'kvm' && !facts.exists('/dev/kvm'))
    yield {
      ...common,
      severity: 'critical',
      text: 'has lost /dev/kvm, which its guests need',
      unmet: { key: hypervisorKey(qemu), reason: '/dev/kvm does not exist' },
    };
  const hasKvm = ({ group, cpu_support }: Node): boolean =>
    group === node.group && cpu_support?.[0]?.accel === 'kvm';
  if (known?.accel === 'tcg' && !known.emulation_allowed && state.list('nodes').some(hasKvm))
    yield {
      ...common,
      severity: 'warning',
      text: `would emulate guests, unlike other nodes of its group (${known.reason})`,
      has_verify_check: true,
    };
}

async function* fencing({ node, facts, options }: CheckWorld): AsyncIterable<Difference> {
  if (!node.vm_capable) return;
  // A local marker file remembers that the host had a watchdog. The cluster forgets the watchdog when the
  // host boots without it, which may happen after a kernel upgrade.
  const marker = join(options.data_dir, 'had-watchdog');
  if (node.watchdog?.identity) await facts.mark(marker);
  else if (facts.exists(marker) && !facts.isWatchdogDisabled())
    yield {
      id: 'watchdog',
      may_pass: true,
      severity: 'warning',
      text: 'no longer has the watchdog that it had, so nothing resets it if it hangs',
      remedy:
        "Load the watchdog's module or set SKEIN_WATCHDOG=none. Then drain the node and restart skeind.",
    };
  if (facts.lacksFreezer())
    yield {
      id: 'freezer',
      severity: 'warning',
      text: 'has no writable cgroup hierarchy, which it needs to freeze guests when it loses its lease',
      remedy: 'Mount cgroup v2 on /sys/fs/cgroup. Then drain the node and restart skeind.',
      avoid: true,
    };
}

async function* outOfBand(world: CheckWorld): AsyncIterable<Difference> {
  const paths = world.node.master_capable ? await lackedOobPrograms(world) : [];
  if (paths.length === 0) return;
  yield {
    id: 'out-of-band',
    severity: 'critical',
    text: `cannot power off failed hosts as the leader: the out-of-band script ${paths.join(', ')} is missing or not executable`,
    remedy:
      'Install the script on that host, or change the node parameter oob_program. A BMC with IPMI needs the package ipmitool.',
    has_verify_check: true,
  };
}

/**
 * Checks that the node's identity files exist. The agent reads them only when it starts, so it would not
 * notice their loss until then.
 */
function* identity({ options, facts }: CheckWorld): Iterable<Difference> {
  const missing = ['identity.key', 'member.json'].filter(
    (name) => !facts.exists(join(options.data_dir, name)),
  );
  if (missing.length === 0) return;
  yield {
    id: 'identity',
    severity: 'critical',
    text: `lacks ${missing.join(' and ')} in ${options.data_dir}, so it will drop out of the cluster when its agent restarts`,
    remedy:
      'Check whether a mount hides the directory. If the files are lost, drain the node and add it again.',
    avoid: true,
  };
}

function* limits({ node, facts }: CheckWorld): Iterable<Difference> {
  const names = node.vm_capable ? facts.guestLimits() : [];
  if (names.length === 0) return;
  yield {
    id: 'limits',
    severity: 'warning',
    text: `runs skeind with ${names.join(' and ')}, so a guest that exceeds the limit fails there`,
    remedy: 'Remove the limit from the service. Then drain the node and restart skeind.',
    avoid: true,
  };
}

export const machine_checks: readonly Check[] = [limits, records, accelerator, fencing, outOfBand, identity];

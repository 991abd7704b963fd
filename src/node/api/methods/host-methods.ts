/** `host.check`: whether this host is ready, with the cluster's settings where it is a member. */

import * as z from 'zod';
import { isPoolEnabled } from '../../../config/disk-templates.ts';
import { hypervisorHas } from '../../../config/hypervisors/index.ts';
import type { Cluster } from '../../../config/model.ts';
import { switchOfNode } from '../../../config/nodes/node-switch.ts';
import type { Finding, HostCheckSettings } from '../../../drivers/host/host-check.ts';
import type { AgentOptions } from '../../agent-options.ts';
import { switchProblem } from '../../guests/host-switch.ts';
import type { Host } from '../../host/host.ts';
import type { HostDrivers } from '../../host/make-drivers.ts';
import type { Member } from '../../member-types.ts';
import { ApiFailure, type ApiHandler } from '../api-server.ts';
import { default_host_settings } from '../api-types.ts';

interface HostCheckDeps {
  readonly host: Host;
  readonly options: AgentOptions;
  readonly drivers: HostDrivers;
}

const settings_schema = z.object({
  bridge: z.exactOptional(z.string().min(1).max(15).nullable()),
  file_storage_dir: z.exactOptional(z.string().startsWith('/').nullable()),
  shared_file_storage_dir: z.exactOptional(z.string().startsWith('/').nullable()),
  qemu: z.exactOptional(z.boolean()),
});

function settingsOf(cluster: Cluster): HostCheckSettings {
  const { mode = 'bridged', link = default_host_settings.bridge } = cluster.nicparams;
  return {
    bridge: mode === 'bridged' ? String(link) : null,
    file_storage_dir: isPoolEnabled(cluster, 'file-dir') ? cluster.file_storage_dir : null,
    shared_file_storage_dir: isPoolEnabled(cluster, 'shared-dir') ? cluster.shared_file_storage_dir : null,
    qemu: cluster.enabled_hypervisors.some((name) => hypervisorHas(name, 'qemu')),
  };
}

async function switchFindings(drivers: HostDrivers, member: Member | null): Promise<readonly Finding[]> {
  const message = await switchProblem(drivers, member && switchOfNode(member.state, member.node_uuid));
  if (message === null) return [];
  const fix = `skein node modify --node-parameters ovs_link=INTERFACE ${member?.state.get('nodes', member.node_uuid)?.name}`;
  return [{ check: 'switch', status: 'error', message, fix }];
}

/** @param member null while this host is not a member */
export function hostCheckMethod(
  { host, options, drivers }: HostCheckDeps,
  member: () => Member | null,
): ApiHandler {
  async function kvmProblem(): Promise<string> {
    const found = await [...drivers.hypervisors.values()]
      .find(({ name }) => hypervisorHas(name, 'qemu'))
      ?.capabilities();
    if (found?.details['accel'] === 'kvm') return '';
    return String(found?.details['accel_reason'] || found?.reason || 'reason unknown');
  }
  return async (params) => {
    const given = settings_schema.safeParse(params);
    if (!given.success)
      throw new ApiFailure(
        'invalid',
        z.prettifyError(given.error).replaceAll('\n', ' '),
        'skein host check --help',
      );
    const joined = member()?.state.get('cluster', 'cluster');
    const settings = { ...(joined ? settingsOf(joined) : default_host_settings), ...given.data };
    // A member listens on these ports itself.
    const ports = joined ? [] : [Number(options.listen[0]?.split('/')[4]), options.gate_listen.port];
    const findings = (await host.check?.(settings, { ports, kvmProblem })) ?? [];
    return { findings: [...findings, ...(await switchFindings(drivers, member()))] };
  };
}

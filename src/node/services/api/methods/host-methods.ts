/** API methods about this host and its agent. */

import * as z from 'zod';
import { isOptionalShare, storageDirsOf } from '../../../../config/cluster/storage-dirs.ts';
import {
  hasDisks,
  isPoolEnabled,
  isShared,
  templateOf,
  usesBlockDevices,
  usesDrbd,
} from '../../../../config/disk-templates.ts';
import { hypervisorHas } from '../../../../config/hypervisors/index.ts';
import type { Cluster } from '../../../../config/model.ts';
import { ipOfMultiaddr } from '../../../../config/nodes/node-addresses.ts';
import { switchOfNode } from '../../../../config/nodes/node-switch.ts';
import type { Finding, HostCheckSettings } from '../../../../drivers/host/host-check.ts';
import type { HostNetwork } from '../../../../drivers/host/host-network.ts';
import type { AgentOptions } from '../../../base/agent-options.ts';
import { type AgentStatus, default_host_settings } from '../../../base/api/api-data.ts';
import { readsHosts } from '../../../base/api/bearer.ts';
import { hostMethod, no_params } from '../../../base/api/method.ts';
import type { Host } from '../../../base/host/host.ts';
import { readHostSetup } from '../../../base/host/host-setup.ts';
import type { Member } from '../../../base/member-types.ts';
import { likelyAddresses, ownAddresses } from '../../../cluster/membership/own-address.ts';
import { switchProblem } from '../../../local/guests/host-switch.ts';
import type { HostDrivers } from '../../../start/make-drivers.ts';
import { agentStatus, type StatusDeps } from '../agent-status.ts';

interface HostDeps extends StatusDeps {
  readonly host: Host;
  readonly options: AgentOptions;
  readonly drivers: HostDrivers;
  exit(code: number): void;
}

const settings_schema = z.object({
  bridge: z.exactOptional(z.string().min(1).max(15).nullable()),
  file_storage_dir: z.exactOptional(z.string().startsWith('/').nullable()),
  shared_file_storage_dir: z.exactOptional(z.string().startsWith('/').nullable()),
  qemu: z.exactOptional(z.boolean()),
  primary_ip: z.exactOptional(z.string()),
  share_is_optional: z.exactOptional(z.boolean()),
  shared_disks: z.exactOptional(z.boolean()),
  /**
   * Whether a host that is in a cluster also runs its background health checks again now. The default is
   * true.
   */
  probes: z.exactOptional(z.boolean()),
});

function settingsOf(cluster: Cluster, { state, node_uuid }: Member): HostCheckSettings {
  const { mode = 'bridged', link = default_host_settings.bridge } = cluster.nicparams;
  return {
    bridge: mode === 'bridged' ? String(link) : null,
    file_storage_dir: isPoolEnabled(cluster, 'file-dir') ? cluster.file_storage_dir : null,
    shared_file_storage_dir: isPoolEnabled(cluster, 'shared-dir') ? cluster.shared_file_storage_dir : null,
    qemu: cluster.enabled_hypervisors.some((name) => hypervisorHas(name, 'qemu')),
    primary_ip: state.get('nodes', node_uuid)?.primary_ip ?? '',
    share_is_optional: storageDirsOf(state, node_uuid).some(isOptionalShare),
    shared_disks: cluster.enabled_disk_templates.some((name) => isShared(name) && hasDisks(name)),
    guest_devices: cluster.enabled_disk_templates.some(
      (name) =>
        usesDrbd(name) || templateOf(name).pool === 'ceph-pool' || (isShared(name) && usesBlockDevices(name)),
    ),
  };
}

const leader_timeout_ms = 3_000;

async function sectorFindings(member: Member | null): Promise<readonly Finding[]> {
  const own = member?.lease.lastReport()?.volume_group?.sector_bytes;
  if (member === null || own === undefined) return [];
  const check = 'sector size';
  const message = `the volume group has sectors of ${own} bytes`;
  const is_current = await member.readBarrier(leader_timeout_ms, true).then(
    () => true,
    () => false,
  );
  if (!is_current)
    return [{ check, status: 'ok', message: `${message}; the other nodes cannot be asked now`, fix: '' }];
  const unlike = [...member.liveNodes()]
    .filter(([, report]) => (report.volume_group?.sector_bytes ?? own) !== own)
    .map(([uuid]) => member.state.get('nodes', uuid)?.name ?? uuid);
  if (unlike.length === 0) return [{ check, status: 'ok', message, fix: '' }];
  return [
    {
      check,
      status: 'warning',
      message: `${message}, so this host cannot share replicas with ${unlike.join(', ')}`,
      fix: 'lsblk -o NAME,LOG-SEC  # build all volume groups from disks with the same logical sector size',
    },
  ];
}

async function switchFindings(drivers: HostDrivers, member: Member | null): Promise<readonly Finding[]> {
  const message = await switchProblem(drivers, member && switchOfNode(member.state, member.node_uuid));
  if (message === null) return [];
  const fix = `skein node modify --node-parameters ovs_link=INTERFACE ${member?.state.get('nodes', member.node_uuid)?.name}`;
  return [{ check: 'switch', status: 'error', message, fix }];
}

async function addressFindings(member: Member | null): Promise<readonly Finding[]> {
  const problems = (await member?.addressProblems()) ?? [];
  return problems.map(({ is_primary, text, fix }) => ({
    check: 'address',
    status: is_primary ? 'error' : 'warning',
    message: text,
    fix,
  }));
}

async function probeFindings(member: Member | null): Promise<readonly Finding[]> {
  if (member === null) return [];
  const { problems, checked } = await member.probeNow();
  const found = problems.map(
    ({ kind, severity, text, remedy }): Finding => ({
      check: kind.replaceAll('-', ' '),
      status: severity === 'critical' ? 'error' : 'warning',
      message: `this node ${text}`,
      fix: remedy,
    }),
  );
  const unknown = Object.keys(checked).filter((name) => checked[name] === null);
  if (unknown.length === 0) return found;
  const message = `there is no current result for: ${unknown.join(', ')}`;
  return [...found, { check: 'probes', status: 'warning', message, fix: 'skein status' }];
}

async function kvmProblem(drivers: HostDrivers): Promise<string> {
  const found = await [...drivers.hypervisors.values()]
    .find(({ name }) => hypervisorHas(name, 'qemu'))
    ?.capabilities();
  if (found?.details['accel'] === 'kvm') return '';
  return String(found?.details['accel_reason'] || found?.reason || 'reason unknown');
}

async function checkHost(
  { host, options, drivers, member }: HostDeps,
  { probes = true, ...given }: z.output<typeof settings_schema>,
): Promise<{ findings: Finding[] }> {
  const own = member();
  const joined = own?.state.get('cluster', 'cluster');
  const settings = { ...(own && joined ? settingsOf(joined, own) : default_host_settings), ...given };
  // A host that is in a cluster skips the check for free ports, because it listens on them itself.
  const ports = joined ? [] : [Number(options.listen[0]?.split('/')[4]), options.gate_listen.port];
  const findings = (await host.check?.(settings, { ports, kvmProblem: () => kvmProblem(drivers) })) ?? [];
  return {
    findings: [
      ...findings,
      ...(await addressFindings(member())),
      ...(await switchFindings(drivers, member())),
      ...(await sectorFindings(member())),
      ...(probes ? await probeFindings(member()) : []),
    ],
  };
}

interface HostSurvey extends HostNetwork {
  /** The addresses that could be this host's primary IP. */
  readonly addresses: readonly string[];
  readonly data_dir: string;
  /** Whether the directory of the request is on shared storage. */
  readonly is_on_share: boolean;
  readonly is_on_root_file_system: boolean;
}

async function surveyHost(
  { host, options }: HostDeps,
  { directory }: { readonly directory?: string },
): Promise<HostSurvey> {
  const fixed = ownAddresses(options.listen).map(ipOfMultiaddr);
  return {
    ...((await host.network?.()) ?? { links: [], name_servers: [], search_domains: [] }),
    addresses: fixed.length > 0 ? fixed : likelyAddresses(host.addresses?.() ?? [], []).map(({ ip }) => ip),
    data_dir: options.data_dir,
    is_on_root_file_system: directory !== undefined && (await host.isOnRootFileSystem?.(directory)) === true,
    is_on_share: directory !== undefined && (await host.isOnShare?.(directory)) === true,
  };
}

/** Handles the calls of another node that collects a support bundle or checks the cluster's readiness. */
export function serveHostReports({ mesh, state }: Member, deps: HostDeps): void {
  mesh.handle('agent.host-setup', () => readHostSetup(deps.host, state, deps.options.data_dir));
  mesh.handle('agent.status', () => agentStatus(deps));
  mesh.handle('agent.host-check', () => checkHost(deps, {}));
}

export const host_methods = {
  /** Returns the status of this agent. It needs no quorum. */
  status: hostMethod({
    params: no_params,
    access: readsHosts,
    run: (deps: HostDeps): Promise<AgentStatus> => agentStatus(deps),
  }),
  /**
   * Checks whether this host is ready to run guests. Omitted settings come from the cluster, or from the
   * defaults.
   */
  'host.check': hostMethod({
    params: settings_schema,
    help: 'skein host check --help',
    access: 'root',
    run: checkHost,
  }),
  /** Returns the facts about this host from which `skein setup` proposes its answers. */
  'host.survey': hostMethod({
    params: z.object({ directory: z.exactOptional(z.string().startsWith('/')) }),
    access: 'root',
    run: surveyHost,
  }),
  /** Stops the agent, which hands over its leadership first. The guests keep running. */
  'agent.stop': hostMethod({
    params: no_params,
    access: 'root',
    async run(deps: HostDeps) {
      deps.env.after(20, () => deps.exit(0));
      return null;
    },
  }),
};

/** Checks guests against their source and the cluster without changing either, and reports the result. */

import { oneLine } from '../../src/text/escape.ts';
import { counted } from '../../src/text/quantities.ts';
import { machineReport } from '../ovf/machine-settings.ts';
import type { Session } from '../runtime/session.ts';
import { type Candidate, checkFit, checkPlan, checkRoutes, foresee, judgeShortage } from './check-cluster.ts';
import { needReadable } from './copy/readable.ts';
import { mibText } from './copy/staging.ts';
import { type DeviceRequest, sourcesText } from './device-map.ts';
import { type ClusterFacts, type GuestImportOptions, type GuestPlan, planGuest } from './plan.ts';
import { checkStaging, stagingFor } from './prepare-staging.ts';
import { refuseObstacles } from './source-guard.ts';
import type { Staged } from './space-on-the-way.ts';
import { type GuestSource, type GuestState, ImportError, type SourceRequest } from './types.ts';

export interface Finding {
  readonly id: string;
  plan?: GuestPlan;
  state?: GuestState;
  staged?: Staged;
  refusal?: ImportError;
}

export interface Survey {
  readonly findings: readonly Finding[];
  /** Whether the guests that are not refused can run together. It is null if that was not checked. */
  readonly fits: boolean | null;
  readonly notes: readonly string[];
}

const any_cluster: ClusterFacts = { networks: [], feature_level: Infinity };

function refuseClash({ op }: GuestPlan, earlier: readonly Finding[]): void {
  const claimsOf = ({ instance_name, nics, skein_devices = [] }: GuestPlan['op']): readonly string[] => [
    `name ${instance_name}`,
    ...(skein_devices as readonly DeviceRequest[]).flatMap(({ address }) =>
      address ? `device ${address}` : [],
    ),
    ...(nics as readonly { mac?: string }[]).flatMap(({ mac }) =>
      mac?.includes(':') ? `MAC address ${mac}` : [],
    ),
  ];
  for (const { id, plan, refusal } of earlier) {
    const shared = plan && !refusal && claimsOf(plan.op).find((claim) => claimsOf(op).includes(claim));
    if (shared)
      throw new ImportError(
        `guest ${id} has the ${shared} too`,
        `import it alone, with ${shared.startsWith('device') ? 'another --device-map' : '--name or --net'}`,
      );
  }
}

const shutsDown = ({ state }: Finding, { shutdown }: GuestImportOptions): boolean =>
  shutdown === true && state!.obstacles.length > 0;

/** Adds a refusal or a warning to each guest whose disks may not reach their nodes after the earlier ones. */
async function checkWay(
  session: Session,
  cluster: ClusterFacts,
  findings: readonly Finding[],
  options: GuestImportOptions,
): Promise<void> {
  const candidates = findings.map(({ plan, staged = null }): Candidate => ({ plan: plan!, staged }));
  const outlooks = await foresee(session, cluster, candidates, options);
  for (const [at, outlook] of outlooks?.entries() ?? []) {
    const finding = findings[at]!;
    const plan = finding.plan!;
    try {
      const doubts = judgeShortage(outlook, shutsDown(finding, options));
      finding.plan = { ...plan, warnings: [...plan.warnings, ...doubts] };
      if (shutsDown(finding, options) && !options.list)
        await checkRoutes(session, cluster, plan, outlook, options);
    } catch (error) {
      if (!(error instanceof ImportError)) throw error;
      finding.refusal = error;
    }
  }
}

/** @param cluster Null if there is none, so that only the source is examined. */
export async function survey(
  session: Session,
  request: SourceRequest,
  source: GuestSource,
  ids: readonly string[],
  cluster: ClusterFacts | null,
  options: GuestImportOptions,
): Promise<Survey> {
  const findings: Finding[] = [];
  for (const id of ids) {
    const finding: Finding = { id };
    try {
      const plan = planGuest(id, await source.describe(id), cluster ?? any_cluster, options);
      finding.plan = plan;
      finding.state = await source.state(id);
      if (plan.guest.content.archive && (options.start || options.shutdown))
        finding.state = { obstacles: [], unknown: 'a backup gives no access to the original guest' };
      refuseClash(plan, findings);
      const warnings = [...plan.warnings, ...(cluster ? await checkPlan(session, plan, options) : [])];
      if (!options.list) {
        refuseObstacles(finding.state, options.shutdown);
        using staging = stagingFor(request, id, session.terminal.cwd, options);
        if (shutsDown(finding, options)) await needReadable(request.host, plan.guest);
        const copy = await checkStaging(request.host, plan, staging, shutsDown(finding, options));
        finding.staged = copy.staged;
        warnings.push(...copy.warnings);
      }
      finding.plan = { ...plan, warnings };
    } catch (error) {
      if (!(error instanceof ImportError)) throw error;
      finding.refusal = error;
    }
    findings.push(finding);
  }
  if (cluster === null)
    return { findings, fits: null, notes: ['no cluster answers, so its capacity was not checked'] };
  const accepted = findings.filter(({ refusal }) => !refusal);
  if (accepted.length === 0) return { findings, fits: null, notes: [] };
  try {
    const notes = await checkFit(
      session,
      accepted.map(({ plan }) => plan!),
      options,
    );
    await checkWay(session, cluster, accepted, options);
    return { findings, fits: accepted.every(({ refusal }) => refusal) ? null : true, notes };
  } catch (error) {
    if (!(error instanceof ImportError)) throw error;
    return { findings, fits: false, notes: [error.message] };
  }
}

function planLines({ id, guest: { machine }, op, targets, devices, warnings }: GuestPlan): readonly string[] {
  const { firmware, disks, nics } = machine;
  const { vcpus, memory, maxmem: memory_mib = memory } = op.beparams;
  const joined = (...parts: readonly unknown[]): string => parts.filter(Boolean).join(', ');
  return [
    `${id}: ${joined(`instance ${op.instance_name}`, counted(Number(vcpus), 'vCPU'), `${memory_mib} MiB of memory`, firmware === 'efi' ? 'UEFI' : 'BIOS')}`,
    ...disks.map(({ size_bytes, bus }, at) => `  disk ${at}: ${joined(mibText(size_bytes ?? 0), bus)}`),
    ...nics.map(
      ({ model, mac, network, vlan }, at) =>
        `  NIC ${at}: ${joined(model, mac, network && `on ${network}`, vlan && `VLAN ${vlan}`, targets[at] && `moves to ${targets[at]}`)}`,
    ),
    ...devices.flatMap(({ sources, request }) =>
      request
        ? `  ${sourcesText(sources)}: becomes ${request.address ?? 'a device'} of pool ${request.pool}`
        : [],
    ),
    ...warnings.map((text) => `  WARNING: ${text}`),
  ];
}

function findingLines({ id, plan, state, refusal }: Finding, options: GuestImportOptions): readonly string[] {
  const lines = plan ? planLines(plan) : [`${id}:`];
  if (refusal)
    return [
      ...lines,
      `  Cannot be imported: ${refusal.message}`,
      ...(refusal.hint ? [`  Try: ${refusal.hint}`] : []),
    ];
  return [
    ...lines,
    ...state!.obstacles.map(
      ({ reason, remedy }) => `  ${remedy ? 'Needs --shutdown' : 'Not ready'}: ${reason}`,
    ),
    ...(state!.unknown === null || options.confirmStopped
      ? []
      : [`  Needs your confirmation: ${state!.unknown}`]),
  ];
}

export function printSurvey(
  session: Session,
  { findings, fits, notes }: Survey,
  options: GuestImportOptions,
): void {
  if (session.globals.json) {
    const guests = findings.map(({ id, plan, state, refusal }) => ({
      id,
      ...(plan && {
        ...machineReport(plan.guest.machine, plan.op.instance_name),
        hvparams: plan.op.hvparams,
        ...(plan.devices.length > 0 && { devices: plan.op['skein_devices'] ?? [] }),
      }),
      warnings: plan?.warnings ?? [],
      obstacles: state?.obstacles.map(({ reason }) => reason) ?? [],
      unknown_state: state?.unknown ?? null,
      refusal: refusal?.message ?? null,
    }));
    session.printJson({ guests, fits, notes });
    return;
  }
  const count = findings.filter(({ refusal }) => !refusal).length;
  const room =
    fits === null
      ? ''
      : `, ${fits ? 'and the cluster has' : 'but the cluster lacks'} the capacity to run ${count === 1 ? 'it' : 'them all'}`;
  const lines = [
    ...findings.flatMap((finding) => [...findingLines(finding, options), '']),
    `${count} of ${counted(findings.length, 'guest')} can be imported${room}.`,
    ...notes.map((text) => `WARNING: ${text}`),
  ];
  session.printLines(lines.map(oneLine));
}

/** Asks an ESXi host about its guests, with `vim-cmd` and `esxcli`. */

import type { Argv, GuestState, Obstacle, SourceHost } from '../types.ts';
import { suspended } from './guest-files.ts';
import { plainName } from './vmx.ts';
import type { PortGroups } from './vmx-devices.ts';

export interface Registration {
  readonly vmid: string;
  readonly name: string;
  /** The .vmx file, as `[datastore] directory/file`. */
  readonly file: string;
  readonly path: string;
}

export const inventory_command: Argv = ['vim-cmd', 'vmsvc/getallvms'];
const autostart_manager = 'hostsvc/autostartmanager';
/** The arguments of `update_autostartentry` that follow the start action. */
const autostart_fields = ['startDelay', 'startOrder', 'stopAction', 'stopDelay', 'waitForHeartbeat'];

/** Lines that are no rows continue a guest's annotation. */
export function parseInventory(table: string): readonly Registration[] {
  const row = /^(\d+) +(\S.{0,250}?) {2}(\[([^\]]{0,128})\] (.{1,512}?\.vmt?x)) +(?:\S+ +)?vmx-\d+/gm;
  return [...table.matchAll(row)].map(([, vmid, name, file, datastore, rest]) => ({
    vmid: vmid!,
    name: plainName(name!.trim()),
    file: file!,
    path: datastore === '' ? rest! : `/vmfs/volumes/${datastore}/${rest}`,
  }));
}

/** Returns no groups if the host does not answer, so that all VLANs count as unknown. */
export async function portGroups(host: SourceHost): Promise<PortGroups> {
  const table = await host.attempt(['esxcli', 'network', 'vswitch', 'standard', 'portgroup', 'list']);
  const rows = (table ?? '').split('\n').map((line) => line.trim().split(/ {2,}/));
  return new Map(
    rows.filter((row) => row.length === 4 && /^\d+$/.test(row[3]!)).map((row) => [row[0]!, Number(row[3])]),
  );
}

/**
 * Returns the first value of a field in the dump of an object. A guest's annotation comes after our fields.
 */
function field(dump: string | null, name: string): string | undefined {
  return new RegExp(`^ *${name} = (["']?)(.*?)\\1,? *$`, 'm').exec(dump ?? '')?.[2];
}

function autostartObstacles(sequence: string, vmid: string): Obstacle[] {
  const entry = sequence.split('{').find((each) => field(each, 'key') === `vim.VirtualMachine:${vmid}`);
  if (entry === undefined || /^(none|poweroff)$/i.test(field(entry, 'startAction') ?? '')) return [];
  const values = ['startAction', ...autostart_fields].map((name) => field(entry, name) ?? '');
  // Without "--", vim-cmd takes the value -1 for an option.
  const update = ['vim-cmd', `${autostart_manager}/update_autostartentry`, '--', vmid];
  const change = { argv: [...update, 'none', ...values.slice(1)], undo: [...update, ...values] };
  const remedy = values.every((value) => /^(-1|\w+)$/.test(value)) ? change : null;
  return [{ reason: 'it is in the autostart list of its host', remedy }];
}

function runningObstacle(summary: string | null, vmid: string): Obstacle {
  if (field(summary, 'toolsRunningStatus') === 'guestToolsNotRunning')
    return { reason: 'it is running without VMware Tools (shut it down from inside)', remedy: null };
  const remedy = {
    argv: ['vim-cmd', 'vmsvc/power.shutdown', vmid],
    undo: ['vim-cmd', 'vmsvc/power.on', vmid],
  };
  return { reason: 'it is running', remedy };
}

/** Only vCenter knows for certain which guests vSphere HA protects. */
async function haDoubt(host: SourceHost): Promise<string | null> {
  const server = field(await host.attempt(['vim-cmd', 'hostsvc/hostsummary']), 'managementServerIp');
  if (server === '<unset>' || server === '') return null;
  return `vCenter ${server === undefined ? 'may manage' : 'manages'} its host, which cannot tell whether vSphere HA will start it`;
}

/** @param fileObstacles Looks for signs that another host on the same datastore runs the guest. */
export async function esxiState(
  host: SourceHost,
  { vmid, file }: Registration,
  fileObstacles: () => Promise<readonly Obstacle[]>,
): Promise<GuestState> {
  const summary = await host.attempt(['vim-cmd', 'vmsvc/get.summary', vmid]);
  // An annotation can imitate a row of the inventory, and the guest may have moved since that was read.
  if ((field(summary, 'vmPathName') ?? file) !== file)
    return {
      obstacles: [{ reason: `its Vmid ${vmid} belongs to another .vmx file`, remedy: null }],
      unknown: null,
    };
  const power = field(summary, 'connectionState') === 'connected' ? field(summary, 'powerState') : undefined;
  const sequence = (await host.attempt(['vim-cmd', `${autostart_manager}/get_autostartseq`])) ?? '';
  const obstacles = autostartObstacles(sequence, vmid);
  if (field(summary, 'dasProtected') === 'true')
    obstacles.push({ reason: 'vSphere HA protects it (shut it down in vCenter)', remedy: null });
  if (power === 'poweredOn') obstacles.push(runningObstacle(summary, vmid));
  else if (power === 'suspended') obstacles.push(suspended);
  else obstacles.push(...(await fileObstacles()));
  if (!/^(poweredOn|poweredOff|suspended)$/.test(power ?? ''))
    return { obstacles, unknown: 'vim-cmd did not report its power state' };
  if (!sequence.includes('AutoPowerInfo'))
    return { obstacles, unknown: 'vim-cmd did not report the autostart list' };
  return { obstacles, unknown: await haDoubt(host) };
}

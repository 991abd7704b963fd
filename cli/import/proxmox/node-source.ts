/** The guests of a running Proxmox VE node. */

import { type GuestSource, type GuestState, ImportError, type SourceGuest } from '../types.ts';
import { clusterFiles, type IndexEntry, type ProxmoxNode, parseMembers, readIndex } from './cluster-files.ts';
import { containerError, type GuestConfig, isOn, parseGuestConfig, quoted } from './config.ts';
import type { Drive } from './drives.ts';
import { guestOf, type Located, passedThrough } from './guest.ts';
import { lost_firewall } from './left-out.ts';
import { stateOf } from './state.ts';
import { findStorage, isShared, locateVolume } from './storage.ts';
import { translate } from './translate.ts';

interface Found {
  readonly vmid: string;
  readonly node: string;
  readonly config: GuestConfig;
  readonly has_quorum: boolean;
}

class NodeSource implements GuestSource {
  readonly is_single = false;
  readonly #node: ProxmoxNode;
  /** It is read only once, so a name means the same guest throughout an import. */
  readonly #index: readonly IndexEntry[];

  constructor(node: ProxmoxNode, index: readonly IndexEntry[]) {
    this.#node = node;
    this.#index = index;
  }

  async list(): Promise<readonly string[]> {
    const [members, vmlist] = await clusterFiles(this.#node, ['.members', '.vmlist']);
    const { own_node, guests } = parseMembers(members, vmlist);
    return [...guests].filter(([, { node }]) => node === own_node).map(([vmid]) => vmid);
  }

  #vmidOf(id: string): string {
    if (/^\d{1,9}$/.test(id)) return id;
    const vmids = this.#index
      .filter(({ kind, value }) => kind === 'name' && value === id)
      .map(({ vmid }) => vmid);
    if (vmids.length > 1)
      throw new ImportError(
        `several guests have this name (${vmids.sort().join(', ')})`,
        'give the VMID instead',
      );
    if (vmids[0] === undefined) throw new ImportError('no guest has this name', '--list shows the guests');
    return vmids[0];
  }

  async #find(id: string): Promise<Found> {
    const vmid = this.#vmidOf(id);
    const [members, vmlist, text] = await clusterFiles(this.#node, [
      '.members',
      '.vmlist',
      `qemu-server/${vmid}.conf`,
    ]);
    const { own_node, guests, has_quorum } = parseMembers(members, vmlist);
    const guest = guests.get(vmid);
    if (guest === undefined) throw new ImportError('no guest has this VMID', '--list shows the guests');
    if (guest.type !== 'qemu') throw containerError();
    if (guest.node !== own_node)
      throw new ImportError(
        `it is on the node ${guest.node} of this Proxmox cluster`,
        `skein import proxmox root@${guest.node} ${vmid}`,
      );
    return { vmid, node: guest.node, config: parseGuestConfig(text), has_quorum };
  }

  async #locate({ vmid, node }: Found, storage_cfg: string, drive: Drive): Promise<Located> {
    const storage = drive.file.startsWith('/') ? null : findStorage(storage_cfg, drive);
    const is_everywhere = isOn(drive.options, 'shared') || (storage !== null && isShared(storage));
    const other = this.#index.find(
      (each) =>
        each.kind === 'volume' &&
        each.value === drive.file &&
        each.vmid !== vmid &&
        (is_everywhere || each.node === node),
    );
    if (other !== undefined)
      throw new ImportError(`the disk ${quoted(drive.file)} is shared with the guest ${other.vmid}`);
    return storage === null
      ? passedThrough(this.#node, drive, drive.file)
      : locateVolume(this.#node, storage, drive, vmid);
  }

  async describe(id: string): Promise<SourceGuest> {
    const found = await this.#find(id);
    const translation = translate(found.config, found.vmid);
    const [storage_cfg, firewall] = await clusterFiles(this.#node, [
      'storage.cfg',
      `firewall/${found.vmid}.fw`,
    ]);
    return guestOf(
      translation,
      (drive) => this.#locate(found, storage_cfg, drive),
      firewall.trim() === '' ? [] : [lost_firewall],
    );
  }

  async state(id: string): Promise<GuestState> {
    // The status comes first: a guest that hibernates or migrates meanwhile then shows in its configuration.
    const qm_status = await this.#node.host.attempt(['qm', 'status', this.#vmidOf(id)]);
    const [ha_resources, ha_status] = await clusterFiles(this.#node, [
      'ha/resources.cfg',
      'ha/manager_status',
    ]);
    return stateOf({ ...(await this.#find(id)), qm_status, ha_resources, ha_status });
  }
}

export async function openNode(node: ProxmoxNode): Promise<GuestSource> {
  if ((await node.host.attempt(['cat', `${node.root}/etc/pve/.members`])) === null)
    throw new ImportError(
      `/etc/pve cannot be read on ${node.host.destination ?? 'this machine'}`,
      'log in as root to a Proxmox VE node on which the service pve-cluster runs',
    );
  return new NodeSource(node, await readIndex(node));
}

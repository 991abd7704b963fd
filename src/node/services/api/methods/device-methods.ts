/** The API method that lists the PCI and USB devices of the hosts. */

import * as z from 'zod';
import { holderOf } from '../../../../config/devices/pools.ts';
import type { Node } from '../../../../config/model.ts';
import { isLost } from '../../../../ops/opcodes/common/lookup.ts';
import { guestWith, memberProblem } from '../../../../ops/planning/device-view.ts';
import type { ListedDevice } from '../../../../ops/verbs/device-verbs.ts';
import { needs } from '../../../base/api/bearer.ts';
import { needNode } from '../../../base/api/member-calls.ts';
import { clusterMethod } from '../../../base/api/method.ts';
import { readState } from '../../../base/api/read-state.ts';
import type { Member } from '../../../base/member-types.ts';
import { ownMembers } from '../../../local/devices/members.ts';

export interface DeviceRow {
  readonly node: string;
  readonly address: string;
  /** The vendor and the model, such as `10de:27b8`. */
  readonly id: string;
  readonly model: string;
  readonly serial: string | null;
  /** The kernel's driver, or '' if there is none. */
  readonly driver: string;
  readonly pool: string | null;
  /** The instance that runs with it, or is tied to it. */
  readonly instance: string | null;
  /** Why a guest cannot get it, and what would help. */
  readonly problem: string | null;
}

export interface DeviceListing {
  readonly devices: readonly DeviceRow[];
  /** The nodes whose devices are unknown, except for those that are in pools. */
  readonly unanswered: readonly { readonly node: string; readonly error: string }[];
}

const ask_timeout_ms = 30_000;

function rowsOf(member: Member, node: Node, listed: readonly ListedDevice[] | null): readonly DeviceRow[] {
  const { state } = member;
  const report = listed === null ? undefined : member.liveNodes().get(node.uuid);
  const members = ownMembers(state, node.uuid);
  const missing = members
    .filter(({ uuid }) => !listed?.some((device) => device.member === uuid))
    .map((one) => ({
      ...one,
      member: one.uuid,
      driver: '',
      problem: listed ? 'it is missing' : 'its node does not answer',
    }));
  return [...(listed ?? []), ...missing].map(({ address, functions, model, serial, driver, ...device }) => {
    const own = members.find(({ uuid }) => uuid === device.member);
    const holder = own && (guestWith(report, own.uuid) ?? holderOf(state, own.pool.name, own.uuid));
    return {
      node: node.name,
      address,
      id: functions.find((each) => each.address === address)!.id,
      model,
      serial: serial ?? own?.serial ?? null,
      driver,
      pool: own?.pool.name ?? null,
      instance: holder?.name ?? null,
      problem: (own && memberProblem(state, own, report)) ?? device.problem,
    };
  });
}

export const device_methods = {
  'devices.list': clusterMethod({
    params: z.strictObject({ nodes: z.array(z.string()).max(1_000).default([]) }),
    access: needs(['node', 'cluster'], 'read', 'devices'),
    async run(member: Member, { nodes }): Promise<DeviceListing> {
      const { state, mesh } = member;
      await readState(member, false, true);
      const named = nodes.map((name) => needNode(member, name));
      const asked =
        nodes.length > 0 ? [...new Set(named)] : state.list('nodes').filter((node) => node.vm_capable);
      const unanswered: DeviceListing['unanswered'][number][] = [];
      async function ask(node: Node): Promise<readonly DeviceRow[]> {
        try {
          if (node.offline || isLost(node)) throw new Error('it is down');
          return rowsOf(
            member,
            node,
            await mesh.call(node.member, 'devices.list', {}, { timeout_ms: ask_timeout_ms }),
          );
        } catch (error) {
          unanswered.push({ node: node.name, error: (error as Error).message });
          return rowsOf(member, node, null);
        }
      }
      const rows = await Promise.all(asked.sort((a, b) => (a.name < b.name ? -1 : 1)).map(ask));
      return { devices: rows.flat(), unanswered };
    },
  }),
};

/** The consoles of an instance for the web interface, on whichever node the instance runs. */
import * as z from 'zod';
import type { Instance, Node } from '../../../../config/model.ts';
import type { FlowStream } from '../../../../mesh/flow.ts';
import type { InstanceConsoles } from '../../../base/api/api-data.ts';
import { ApiFailure } from '../../../base/api/api-server.ts';
import { readsInstance } from '../../../base/api/bearer.ts';
import { read_timeout_ms } from '../../../base/api/member-calls.ts';
import { clusterMethod } from '../../../base/api/method.ts';
import { hypervisorOf } from '../../../base/host/drivers.ts';
import type { Member } from '../../../base/member-types.ts';
import type { ConsoleSurvey } from '../../../base/peer-calls.ts';
import { openLocalConsole, openLocalScreen } from '../../../local/guests/console.ts';
import { not_running, surveyLocalConsoles } from '../../../local/guests/console-survey.ts';
import { awaitLink } from '../await-link.ts';
import { withOwner } from './instance-methods.ts';

export type ConsoleKind = 'serial' | 'vnc';

const no_spice = 'SPICE is not enabled. Set the hypervisor parameter spice_bind and restart the instance.';
const old_node: ConsoleSurvey = {
  no_serial: null,
  no_vnc:
    'The node of the instance runs an older release of Skein. Upgrade it, and restart or migrate the instance.',
  spice: null,
};

const unreachable = (node: Node, error: unknown) =>
  new ApiFailure('unavailable', `node ${node.name} does not answer: ${(error as Error).message}`);

async function survey(member: Member, instance: Instance, node: Node): Promise<ConsoleSurvey | null> {
  if (node.member === member.file.member) return surveyLocalConsoles(member, instance);
  await awaitLink(member, node.member);
  return member.mesh
    .call(node.member, 'console.survey', { instance: instance.uuid }, { timeout_ms: read_timeout_ms })
    .catch((error: { code?: string }) => (error.code === 'no-method' ? old_node : Promise.reject(error)));
}

/**
 * Connects to a console that `instance.consoles` has reported.
 * @throws ApiFailure
 */
export async function openConsoleStream(
  member: Member,
  uuid: string,
  kind: ConsoleKind,
): Promise<FlowStream> {
  const { instance, node } = await withOwner(member, uuid);
  const openHere = kind === 'serial' ? openLocalConsole : openLocalScreen;
  try {
    return node.member === member.file.member
      ? await openHere(hypervisorOf(member.drivers, instance.hypervisor), instance.name)
      : await member.mesh.openStream(
          node.member,
          kind === 'serial' ? 'console' : 'screen',
          { instance: uuid },
          read_timeout_ms,
        );
  } catch (error) {
    throw unreachable(node, error);
  }
}

export const console_methods = {
  'instance.consoles': clusterMethod({
    params: z.object({ instance: z.string().min(1) }),
    access: readsInstance,
    async run(member, { instance: word }): Promise<InstanceConsoles> {
      const { instance, node } = await withOwner(member, word);
      const { name, uuid } = instance;
      const found = await survey(member, instance, node).catch((error) =>
        Promise.reject(unreachable(node, error)),
      );
      if (found === null) {
        const missing = { serial: not_running, vnc: not_running, spice: not_running };
        return { name, uuid, running: false, missing, spice: null };
      }
      const missing = { serial: found.no_serial, vnc: found.no_vnc, spice: found.spice ? null : no_spice };
      const spice = found.spice && { ...found.spice, host: found.spice.host || node.primary_ip };
      return { name, uuid, running: true, missing, spice };
    },
  }),
};

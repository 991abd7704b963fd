/** Guests that run although the configuration does not expect them there. */
import type { Node } from '../../../../../config/model.ts';
import type { LiveNode } from '../../../../../ops/types.ts';
import { aboutInstance, awaitsReports, type Facts, lacksReport, nodeSubject, reports } from '../../facts.ts';
import { defineProblems, type Found, saying, usual_delay_s } from '../../problem.ts';

const common = { severity: 'critical', alert_after_s: usual_delay_s } as const;

const kinds = {
  'guest-orphaned': {
    ...common,
    code: 'ENODEORPHANINSTANCE',
    meaning: 'A node runs a guest that belongs to no instance.',
    remedy: "The node ends it by itself. If it does not, read the agent's log.",
  },
  'instance-misplaced': {
    ...common,
    code: 'EINSTANCEWRONGNODE',
    meaning: 'A guest runs on another node than its primary node, or was started under an earlier epoch.',
    remedy: "The node ends it by itself. If it does not, read the agent's log.",
  },
  'instance-not-stopped': {
    ...common,
    code: 'EINSTANCEDOWN',
    meaning: 'A guest runs, although its instance should be stopped.',
    remedy: 'Stop it again, or start it to keep it running.',
  },
} as const;

function unexpected(
  facts: Facts,
  node: Node,
  guest: LiveNode['guests'][number],
): Found<keyof typeof kinds> | [] {
  if (guest.state === 'shutdown') return [];
  const instance = facts.state.get('instances', guest.uuid);
  const ends_by_itself = `If the node does not end that guest by itself, look for the reason in its log.`;
  const command = `skein logs ${node.name}`;
  if (instance === undefined)
    return {
      id: `guest-orphaned/${node.name}/${guest.uuid}`,
      kind: 'guest-orphaned',
      subject: nodeSubject(node),
      text: `Node ${node.name} runs a guest that belongs to no instance.`,
      ...saying(`is running the unknown instance ${guest.name}`),
      next: ends_by_itself,
      command,
    };
  const { name, owner, admin_state } = instance;
  // During a migration, the node may run the receiving process, or the source process whose memory is still
  // needed.
  if ([instance.migration, instance.memory_from].some((there) => there?.node === node.uuid)) return [];
  // A job that starts, stops or moves the guest changes the configuration and the host one after the other.
  if ((facts.jobs.holders.get(instance.uuid)?.effect ?? 'none') !== 'none') return [];
  if (owner.node !== node.uuid || owner.epoch !== guest.epoch)
    return {
      ...aboutInstance(instance),
      kind: 'instance-misplaced',
      text: `Instance ${name} has a guest that should have ended.`,
      ...saying(
        owner.node === node.uuid
          ? `is running on node ${node.name} with epoch ${guest.epoch}: expected ${owner.epoch}`
          : `is running on node ${node.name}, which is not its primary node`,
      ),
      next: ends_by_itself,
      command,
      restricted: { next: 'Tell an administrator of the cluster.', command: null },
    };
  if (admin_state === 'up') return [];
  return {
    ...aboutInstance(instance),
    kind: 'instance-not-stopped',
    text: `Instance ${name} is running but should be ${admin_state}.`,
    verify: [{ what: `is running but should be ${admin_state}` }],
    next: 'Stop it again.',
    command: `skein instance shutdown ${name}`,
  };
}

export const entry = defineProblems({
  kinds,
  find: (facts) =>
    reports(facts).flatMap(({ node, report }) =>
      report.guests.flatMap((guest) => unexpected(facts, node, guest)),
    ),
  isUndecided: (facts, subject) => awaitsReports(facts) || lacksReport(facts, subject),
});

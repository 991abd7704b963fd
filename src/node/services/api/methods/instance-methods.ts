/** API methods about one instance that need no job: its console, a trial start, and why it is where it is. */

import * as z from 'zod';
import { runsOnAnyNode } from '../../../../config/disk-templates.ts';
import type { Instance, Node } from '../../../../config/model.ts';
import { type Remark, reasonsOf, remarkText } from '../../../../errors/error-info.ts';
import type { ByteStream } from '../../../../mesh/mesh-types.ts';
import { findNamedInstance } from '../../../../ops/engine/full-names.ts';
import { diskRemarks, stalledResyncs } from '../../../../ops/opcodes/disk/disk-problems.ts';
import { obstacleFinder, unmetRequirements } from '../../../../ops/planning/obstacles.ts';
import { whyNoNamedPool } from '../../../../ops/planning/pool-claims.ts';
import { obstacleText } from '../../../../placement/model/obstacles.ts';
import { ApiFailure } from '../../../base/api/api-server.ts';
import { mayRead, pinned } from '../../../base/api/bearer.ts';
import { read_timeout_ms } from '../../../base/api/member-calls.ts';
import { clusterMethod } from '../../../base/api/method.ts';
import { runPinned } from '../../../base/api/paced.ts';
import { readState } from '../../../base/api/read-state.ts';
import { hypervisorOf } from '../../../base/host/drivers.ts';
import type { Member } from '../../../base/member-types.ts';
import type { ConsoleCheck, PeerResult } from '../../../base/peer-calls.ts';
import { predictionView } from '../../../cluster/ha/prediction-view.ts';
import { checkLocalConsole, localConsoleLog, openLocalConsole } from '../../../local/guests/console.ts';
import { consoleOf, mayUseConsole } from '../../access/console-access.ts';
import { toProblem } from '../../problems/find-problems.ts';
import { problemsByInstance } from '../../problems/instance-view.ts';
import { unknownLines } from '../../query/condition.ts';
import { awaitLink } from '../await-link.ts';
import { formerName } from '../former-names.ts';
import { guestWhy } from '../guest-why.ts';
import { whyRemarks } from '../instance-why.ts';
import { choice_methods } from './choice-methods.ts';

/**
 * The timeout for a call to the instance's node. It is long enough for the node to test whether KVM works and
 * to start QEMU once.
 */
const owner_timeout_ms = 45_000;

const one_instance = z.object({ instance: z.string().min(1) });

export const instance_methods = {
  ...choice_methods,
  /**
   * Returns the end of the guest's serial console output on its current node. With `ended`, it returns the
   * output from before the guest last ended.
   */
  'instance.console-log': clusterMethod({
    params: one_instance.extend({ ended: z.boolean().optional() }),
    access: (who, params, pass) => pass({ ...params, instance: consoleOf(who, params.instance) }),
    async run(member, { instance: name, ended }) {
      const { node, answer } = await askOwner(
        member,
        name,
        ended ? 'console.last-words' : 'console.log',
        (instance) =>
          localConsoleLog(hypervisorOf(member.drivers, instance.hypervisor), instance.name, ended),
      );
      return { node, base64: answer };
    },
  }),
  /**
   * Whether the hypervisor on the instance's node accepts its parameters, and its storage directory is ready.
   * Nothing is started.
   */
  'instance.dry-start': clusterMethod({
    params: one_instance,
    access: 'root',
    async run(member, { instance: name }) {
      const here = (instance: Instance) => member.checkArrival(instance);
      return (await askOwner(member, name, 'instance.dry-start', here)).answer;
    },
  }),
  /**
   * With `attach`, the connection becomes the console's byte stream after the answer, wherever the guest
   * runs. A remote client attaches through a WebSocket, and uses `check` to get the same answer first.
   * `started_paused` means that the guest was started paused and has not run yet.
   */
  'instance.console': clusterMethod({
    params: z.object({ instance: z.string().min(1), attach: z.boolean(), check: z.boolean().optional() }),
    access: (who, params, pass) =>
      pass({ ...params, instance: consoleOf(who, params.instance), attach: false }),
    async run(
      member,
      { instance: name, attach, check },
      ctx,
    ): Promise<{ node: string; kind: string; message: string; started_paused?: true }> {
      const { instance, node } = await withOwner(member, name);
      const message = `serial console of ${instance.name} on ${node.name}`;
      const where = { node: node.name, kind: 'serial', message };
      if (attach || check) {
        try {
          const { started_paused } = await checkConsole(member, instance, node.member);
          if (attach) ctx.upgrade(await openConsole(member, instance, node.member));
          if (started_paused) return { ...where, started_paused };
        } catch (error) {
          const next = instance.admin_state === 'up' ? 'info' : 'startup';
          throw new ApiFailure(
            'unavailable',
            `cannot open the console of ${instance.name} on ${node.name}: ${(error as Error).message}`,
            `skein instance ${next} ${instance.name}`,
          );
        }
      }
      return where;
    },
  }),
  'instance.why': clusterMethod({
    /**
     * `brief` leaves out the reasons, which may name any node, instance or job. The answer never contains
     * console output. If `has_last_words` is set, the caller can fetch it with `instance.console-log`, which
     * the audit trail records.
     */
    params: one_instance.extend({ brief: z.boolean().optional(), no_console: z.boolean().optional() }),
    access(who, params, pass) {
      const instance = pinned(who, 'instance', 'read', params.instance);
      const found = who.state.get('instances', instance);
      return pass({
        instance,
        ...(!mayRead(who, 'instance')(found?.name ?? instance) && { brief: true }),
        ...(!(found && mayUseConsole(who, found)) && { no_console: true }),
      });
    },
    async run(member, { instance: name, brief, no_console }, { pace }) {
      const { state } = member;
      await readState(member, false, true);
      function find(): Instance {
        const found = findNamedInstance(state, name);
        if (found) return found;
        throw new ApiFailure('not-found', `instance "${name}" does not exist`, 'skein instance list');
      }
      // A wrong name must not pay for the catalogue, and the instance may change while that runs.
      find();
      const findings = await runPinned(predictionView(member), problemsByInstance, pace);
      const instance = find();
      const report = member.liveNodes().get(instance.owner.node);
      const troubles: Remark[] = [
        ...diskRemarks(state, instance, report),
        ...stalledResyncs(instance, report).map((text): Remark => ({ text, reason: 'replica-out-of-sync' })),
      ];
      for (const { instance: owner, nic, reason } of report?.broken_nics ?? [])
        if (owner === instance.name)
          troubles.push(`has a NIC that its node cannot restore (NIC ${nic}): ${reason}`);
      const nodeName = (uuid: string | undefined) =>
        uuid === undefined
          ? ''
          : (state.get('nodes', uuid)?.name ?? `${formerName(instance.owner_log, uuid) ?? uuid} (removed)`);
      const log = instance.owner_log.map((change) => ({
        time: change.time,
        epoch: change.epoch,
        from: nodeName(change.from?.node),
        to: nodeName(change.node),
        evidence: brief ? { kind: change.evidence.kind, text: '' } : change.evidence,
      }));
      const remarks = whyRemarks(state, instance, member.env.wall_s());
      const [first = '', ...others] = remarks.map(remarkText);
      const guest = guestWhy(state, instance, report, member.env.wall_s());
      const last_words = guest.has_last_words && !no_console && { has_last_words: true };
      const problems = (findings.get(instance.name) ?? []).map((finding) => toProblem(finding, !brief));
      if (brief) return { lines: [first, ...guest.lines], problems, reasons: [], log, ...last_words };
      const unknown = unknownLines(
        { state, live: member.liveNodes(), wall_s: member.env.wall_s() },
        instance,
      );
      const repair = await member.pendingRepair(instance.uuid);
      const held = [member.repairHeld()].filter((text) => text !== '');
      return {
        lines: [
          first,
          ...guest.lines,
          ...troubles.map((trouble) => `it ${remarkText(trouble)}`),
          ...others,
          ...repair,
          ...obstacleLines(member, instance),
          ...unknown,
          ...held,
        ],
        problems,
        reasons: reasonsOf([...troubles, ...remarks]),
        log,
        ...last_words,
      };
    },
  }),
};

const max_obstacles = 5;

/**
 * Describes the problems that the nodes' health checks have found and that would affect the instance on those
 * nodes.
 */
function obstacleLines(member: Member, instance: Instance): readonly string[] {
  const { state } = member;
  const live = member.liveNodes();
  const unmet = unmetRequirements(state, (uuid) => live.get(uuid));
  return Object.entries(obstacleFinder(state, unmet)(instance) ?? {})
    .slice(0, max_obstacles)
    .map(([uuid, obstacle]) => {
      const node = state.get('nodes', uuid)?.name;
      return uuid === instance.owner.node && !obstacle.prevents_start
        ? `its own node ${node} cuts it off from its network: ${obstacle.reason}`
        : `node ${node} ${obstacleText(obstacle)}`;
    })
    .concat(poolLines(member, instance));
}

/** Names the nodes that could otherwise run the instance, but cannot use one of its storage pools. */
function poolLines(member: Member, { disks: uuids, disk_template, owner }: Instance): readonly string[] {
  const { state } = member;
  const live = member.liveNodes();
  const disks = uuids.flatMap((uuid) => state.get('disks', uuid) ?? []);
  const holders = disks[0]?.mirror?.nodes ?? [owner.node];
  const group = state.get('nodes', owner.node)?.group;
  return state
    .list('nodes')
    .filter((node) =>
      runsOnAnyNode(disk_template) ? node.vm_capable && node.group === group : holders.includes(node.uuid),
    )
    .flatMap(({ uuid, name }) => {
      const reason = whyNoNamedPool(state, (node) => live.get(node), uuid, disks);
      return reason === null ? [] : `node ${name} ${reason}`;
    })
    .slice(0, max_obstacles);
}

/** Finds an instance by its name or UUID, with its primary node. */
export async function withOwner(member: Member, name: string): Promise<{ instance: Instance; node: Node }> {
  const { state } = member;
  await readState(member, false);
  const instance = findNamedInstance(state, name);
  if (!instance)
    throw new ApiFailure('not-found', `instance "${name}" does not exist`, 'skein instance list');
  const node = state.get('nodes', instance.owner.node);
  if (!node)
    throw new ApiFailure(
      'internal',
      `the primary node of instance ${instance.name} is not in the configuration`,
    );
  return { instance, node };
}

/**
 * Runs a request on the instance's primary node. It calls `here` if that is this node, and otherwise makes
 * the mesh call `method`.
 */
async function askOwner<M extends 'console.log' | 'console.last-words' | 'instance.dry-start'>(
  member: Member,
  name: string,
  method: M,
  here: (instance: Instance) => Promise<PeerResult<M>>,
): Promise<{ node: string; answer: PeerResult<M> }> {
  const { instance, node } = await withOwner(member, name);
  try {
    if (node.member === member.file.member) return { node: node.name, answer: await here(instance) };
    await awaitLink(member, node.member);
    const options = { timeout_ms: owner_timeout_ms };
    const answer = await member.mesh.call(node.member, method, { instance: instance.uuid }, options);
    return { node: node.name, answer };
  } catch (error) {
    throw new ApiFailure(
      'unavailable',
      `the request to node ${node.name} about ${instance.name} failed: ${(error as Error).message}`,
      'skein node list; the node must be up and run this version of Skein',
    );
  }
}

/** @throws Error that says why the guest has no console */
async function checkConsole(member: Member, instance: Instance, on: number): Promise<ConsoleCheck> {
  if (on === member.file.member)
    return checkLocalConsole(member.env, hypervisorOf(member.drivers, instance.hypervisor), instance.name);
  await awaitLink(member, on);
  // An older agent answers null.
  const check = await member.mesh.call(
    on,
    'console.check',
    { instance: instance.uuid },
    { timeout_ms: read_timeout_ms },
  );
  return { started_paused: check?.started_paused === true };
}

/** The guest's console, from here or from the node that runs it. */
function openConsole(member: Member, instance: Instance, on: number): Promise<ByteStream> {
  return on === member.file.member
    ? openLocalConsole(hypervisorOf(member.drivers, instance.hypervisor), instance.name)
    : member.mesh.openStream(on, 'console', { instance: instance.uuid }, read_timeout_ms);
}

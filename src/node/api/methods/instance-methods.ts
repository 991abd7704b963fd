/** API methods about one instance that need no job: its console, a trial start, and why it is where it is. */
import * as z from 'zod';
import type { Instance, Node } from '../../../config/model.ts';
import { findNamedInstance } from '../../../ops/engine/full-names.ts';
import { diskProblems } from '../../../ops/opcodes/disk/disk-problems.ts';
import { checkLocalConsole, localConsoleLog, openLocalConsole } from '../../guests/console.ts';
import { dryStartHere } from '../../guests/dry-start.ts';
import { hypervisorOf } from '../../host/drivers.ts';
import type { Member } from '../../member-types.ts';
import type { ByteStream } from '../../mesh/mesh-types.ts';
import type { ConsoleCheck, PeerResult } from '../../mesh/methods.ts';
import { unknownLines } from '../../query/condition.ts';
import { ApiFailure, type ApiHandler } from '../api-server.ts';
import { awaitLink } from '../await-link.ts';
import { formerName } from '../former-names.ts';
import { whyLines } from '../instance-why.ts';
import { read_timeout_ms } from '../member-calls.ts';
import { methodTable } from '../method-table.ts';
import { readState } from '../read-state.ts';

/** Long enough for the node to probe its accelerator and start QEMU once. */
const owner_timeout_ms = 45_000;

const one_instance = z.object({ instance: z.string().min(1) });
const console_schema = z.object({ instance: z.string().min(1), attach: z.boolean() });

export function instanceMethods(member: Member): ReadonlyMap<string, ApiHandler> {
  const { state, env } = member;
  const { methods, on } = methodTable();

  on('instance.console-log', one_instance, async ({ instance: name }) => {
    const { node, answer } = await askOwner(member, name, 'console.log', (instance) =>
      localConsoleLog(hypervisorOf(member.drivers, instance.hypervisor), instance.name),
    );
    return { node, base64: answer };
  });

  on('instance.dry-start', one_instance, async ({ instance: name }) => {
    const here = (instance: Instance) => dryStartHere({ state, drivers: member.drivers }, instance);
    return (await askOwner(member, name, 'instance.dry-start', here)).answer;
  });

  on('instance.console', console_schema, async ({ instance: name, attach }, ctx) => {
    const { instance, node } = await withOwner(member, name);
    const message = `serial console of ${instance.name} on ${node.name}`;
    const where = { node: node.name, kind: 'serial', message };
    if (attach) {
      try {
        const { stream, started_paused } = await openConsole(member, instance, node.member);
        ctx.upgrade(stream);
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
  });

  on('instance.why', one_instance, async ({ instance: name }) => {
    await readState(member, false, true);
    const instance = findNamedInstance(state, name);
    if (!instance)
      throw new ApiFailure('not-found', `instance "${name}" does not exist`, 'skein instance list');
    const troubles = diskProblems(state, instance, member.liveNodes().get(instance.owner.node));
    const nodeName = (uuid: string | undefined) =>
      uuid === undefined
        ? ''
        : (state.get('nodes', uuid)?.name ?? `${formerName(instance.owner_log, uuid) ?? uuid} (removed)`);
    const log = instance.owner_log.map((change) => ({
      time: change.time,
      epoch: change.epoch,
      from: nodeName(change.from?.node),
      to: nodeName(change.node),
      evidence: change.evidence,
    }));
    const [first = '', ...others] = whyLines(state, instance, env.wall_s());
    const unknown = unknownLines({ state, live: member.liveNodes(), wall_s: env.wall_s() }, instance);
    const held = [member.repairHeld()].filter((text) => text !== '');
    return { lines: [first, ...troubles.map((text) => `it ${text}`), ...others, ...unknown, ...held], log };
  });

  return methods;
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

/** Answers a question about an instance on its node: by `here` if that is this one, otherwise by the mesh call `method`. */
async function askOwner<M extends 'console.log' | 'instance.dry-start'>(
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

/** The guest's console, from here or from the node that runs it. @throws Error that says why there is none */
async function openConsole(
  member: Member,
  instance: Instance,
  on: number,
): Promise<ConsoleCheck & { readonly stream: ByteStream }> {
  if (on === member.file.member) {
    const driver = hypervisorOf(member.drivers, instance.hypervisor);
    const check = await checkLocalConsole(member.env, driver, instance.name);
    return { ...check, stream: await openLocalConsole(driver, instance.name) };
  }
  const hello = { instance: instance.uuid };
  await awaitLink(member, on);
  // An older agent answers null.
  const check = await member.mesh.call(on, 'console.check', hello, { timeout_ms: read_timeout_ms });
  const started_paused = check?.started_paused === true;
  return { started_paused, stream: await member.mesh.openStream(on, 'console', hello, read_timeout_ms) };
}

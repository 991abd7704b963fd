/**
 * Predicts what a sequence of jobs would do (docs/internals/dry-runs.md). It runs each real opcode on a
 * supposed cluster up to its first change, with its checks and its questions to the nodes. It then applies
 * what the opcode intends to that cluster, so that the next opcode sees it. Nothing is recorded or reserved.
 */

import type { StateView } from '../../config/api.ts';
import type { OpInput } from '../../config/model.ts';
import { toPlain } from '../engine/args-hash.ts';
import type { RunContext } from '../engine/op-context.ts';
import { findInstance, needNode } from '../opcodes/common/lookup.ts';
import { guardStandby } from '../opcodes/site/standby/guard.ts';
import { wrongInput } from '../params.ts';
import type { PlacementQueue } from '../placement-types.ts';
import { noCapacity } from '../planning/no-capacity.ts';
import { knownPoolsOn } from '../planning/node-pools.ts';
import { claimedMib, whyNoSpace } from '../planning/pool-claims.ts';
import { type AskNode, type Opcode, OpError, type SupposePlacement } from '../types.ts';
import { type NodeVerbs, type VerbName, verbTraits } from '../verbs/node-verbs.ts';
import type { Effect, Intention, Preview, Refusal, SpaceNeed } from './preview-types.ts';
import { peakSpace, spaceChanges } from './space.ts';
import { SupposedCluster } from './supposed-cluster.ts';

/** What a preview needs of the job or the request for which it is made. */
export interface PreviewHost extends Pick<RunContext, 'job' | 'op' | 'wall' | 'now_ms' | 'draw'> {
  readonly state: StateView;
  readonly ports: Omit<RunContext['ports'], 'placement' | 'barLease' | 'removeMember'>;
  readonly opcodes: ReadonlyMap<string, Opcode<unknown>>;
  readonly supposePlacement: SupposePlacement;
  readonly askNode: AskNode;
  /** Is awaited before each opcode, and rejects if the result is no longer wanted. */
  pace(): Promise<void>;
}

export const createPreview = (host: PreviewHost): Preview =>
  new RunningPreview(host, new SupposedCluster(host.state, host.ports.live, host.wall()), []);

/** Thrown where an opcode would make its first change, or where its checks cannot go on. */
class ChecksEnd extends Error {}

function end(): never {
  throw new ChecksEnd('a preview changes nothing');
}

const nothing = (): void => undefined;

class RunningPreview implements Preview {
  readonly cluster: SupposedCluster;
  readonly context: RunContext;
  readonly effects: Effect[];
  readonly refusals: Refusal[] = [];
  readonly warnings: string[] = [];
  readonly #host: PreviewHost;
  readonly #placement: PlacementQueue;

  constructor(host: PreviewHost, cluster: SupposedCluster, effects: Effect[]) {
    this.#host = host;
    this.cluster = cluster;
    this.effects = effects;
    this.#placement = host.supposePlacement(cluster.state, cluster.live, () => spaceChanges(effects));
    this.context = this.#contextFor(null, nothing);
  }

  add(effect: Effect): void {
    const { state, live } = this.cluster;
    const claims = spaceChanges(this.effects);
    for (const [node, needs] of Map.groupBy(effect.needs ?? [], (need) => need.node)) {
      const known = knownPoolsOn(state, node, live(node));
      // Whether a single step fits is for its opcode and its node to say.
      const reason = whyNoSpace(
        { state, live, claims, isChecked: (pool) => claimedMib(known, pool.outer ?? pool, node, claims) > 0 },
        node,
        needs,
      );
      if (reason !== null) throw noCapacity(`node ${needNode(state, node).name} ${reason}`, 'disk');
    }
    this.effects.push(effect);
  }

  refuse(instance: string, error: OpError): void {
    this.refusals.push({ instance, error });
  }

  async job(ops: OpInput | readonly OpInput[]): Promise<OpError | null> {
    for (const input of [ops].flat()) {
      await this.#host.pace();
      try {
        await this.#run(input);
      } catch (error) {
        if (error instanceof OpError) return error;
        throw error;
      }
    }
    return null;
  }

  fork(): Preview {
    return new RunningPreview(this.#host, this.cluster.copy(), [...this.effects]);
  }

  space(): readonly SpaceNeed[] {
    return peakSpace(this.cluster.state, this.cluster.live, this.effects);
  }

  async #run(input: OpInput): Promise<void> {
    const opcode = this.#host.opcodes.get(input.OP_ID);
    if (opcode === undefined) throw wrongInput(`unknown opcode ${input.OP_ID}`);
    guardStandby(this.cluster.state, input);
    let intention: Intention = nothing;
    const context = this.#contextFor(input, (given) => {
      intention = given;
    });
    try {
      await opcode.run(context, opcode.parse(input));
    } catch (error) {
      if (!(error instanceof ChecksEnd)) throw error;
    } finally {
      this.#placement.forget(this.#host.job);
    }
    await intention(this);
  }

  /** A node knows neither a guest nor a disk that only an earlier step would bring there. */
  #isUnknownToNodes(input: OpInput | null, verb: VerbName): boolean {
    const ref = String(input?.['instance_uuid'] ?? input?.['instance_name'] ?? '');
    const [real, supposed] = [this.#host.state, this.cluster.state].map((state) => findInstance(state, ref));
    if (real === undefined || supposed === undefined) return false;
    if (real.owner.node !== supposed.owner.node) return true;
    if (verb === 'instance.state') return real.admin_state !== supposed.admin_state;
    const holders = (state: StateView) => state.get('disks', supposed.disks[0] ?? '')?.mirror?.nodes.join();
    return verb === 'disk.info' && holders(this.#host.state) !== holders(this.cluster.state);
  }

  async #ask(input: OpInput | null, ...[, node, verb, given, options]: Parameters<RunContext['step']>) {
    if (!verbTraits(verb).read_only || this.#isUnknownToNodes(input, verb)) end();
    const { name } = needNode(this.cluster.state, node);
    if (options?.tolerate_lost && this.#host.ports.evidence(node) !== null) return null;
    const args = verb === 'node.check' ? this.#withFreedMemory(node, given as NodeCheck) : given;
    const answer = await this.#host.askNode(node, verb, args);
    if (answer !== null) return answer.result;
    const warning = `node ${name} runs an older release of Skein, so its own checks were left out`;
    if (!this.warnings.includes(warning)) this.warnings.push(warning);
    return end();
  }

  #withFreedMemory(node: string, check: NodeCheck): NodeCheck {
    const freed_mib = Math.max(0, this.cluster.freedMib(node));
    return { ...check, memory_mib: Math.max(0, check.memory_mib - freed_mib) };
  }

  #contextFor(input: OpInput | null, intend: RunContext['intend']): RunContext {
    const { job, op, wall, now_ms, draw, ports } = this.#host;
    const { state, live } = this.cluster;
    return {
      job,
      op,
      state,
      wall,
      now_ms,
      draw,
      intend,
      is_dry: true,
      ports: { ...ports, live, placement: this.#placement, barLease: end, removeMember: end },
      promised: new Map(),
      step: ((...args: Parameters<RunContext['step']>) => this.#ask(input, ...args)) as RunContext['step'],
      learn: async (_name, fn) => toPlain(await fn()),
      commit: async (_name, commands) =>
        commands.length === 1 && commands[0]?.type === 'quota-hold' ? [null] : end(),
      time: async () => wall(),
      uuid: async () => draw.uuid(),
      until: async (holds) => holds(),
      probe: async (node) => ports.evidence(node) === null,
      borrowLocks: () => [],
      upcoming: () => null,
      isPastNoReturn: () => false,
      log: async () => undefined,
      commitNow: end,
      pointOfNoReturn: end,
      permit: end,
      sleep: end,
      pause: end,
      logImport: end,
      verifyNode: end,
      filterProblems: end,
      progress: nothing,
      foretell: nothing,
      answerIfDry: nothing,
      reportProblems: nothing,
      checkCanceled: nothing,
    };
  }
}

type NodeCheck = NodeVerbs['node.check']['args'];

/**
 * What the verbs of a node may use.
 */

import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import type { Instance } from '../../../config/model.ts';
import type { ProbeReport } from '../../../ops/host-problems.ts';
import type { NodeCopy, Progress } from '../../../ops/types.ts';
import type { AddressProblem, CertificateReport } from '../../../ops/verbs/host-verbs.ts';
import type { NodeVerbs, VerbName } from '../../../ops/verbs/node-verbs.ts';
import type { Env } from '../../../runtime/env.ts';
import type { OpenCaptures } from '../../local/disks/open-captures.ts';
import type { HostMemory } from '../../local/memory/host-memory.ts';
import type { GenerationLoop } from '../../local/mirror/generations/loop.ts';
import type { AskSite } from '../../local/sites/protocol.ts';
import type { Drivers } from '../host/drivers.ts';
import type { Measures } from '../host/host.ts';
import type { VolumeGuard } from '../host/volume-guard.ts';
import type { AskNode } from '../peer-calls.ts';

export interface ActionWorld {
  readonly env: Env;
  readonly state: StateView;
  readonly drivers: Drivers;
  readonly volumes: VolumeGuard;
  readonly captures: OpenCaptures;
  readonly generations: Pick<GenerationLoop, 'advance' | 'aroundStop'>;
  readonly measures: Measures;
  readonly memory: HostMemory;
  readonly node_uuid: string;
  readonly boot: number;
  readonly log_dir: string;
  readonly version: string;
  /**
   * null: this host may start guests now. Otherwise why not (no live lease, or its replica is behind the
   * grant).
   */
  mayStart(): string | null;
  /**
   * Whether `mayStart` refuses only until this node has applied more of the Raft log. A step waits for that.
   */
  isCatchingUp(): boolean;
  /** Has the watchdog reset this host; rejects when it does not. */
  fenceTest(): Promise<void>;
  /** Leaves the mesh for this long and returns null, or returns why that could end the quorum. */
  disconnect?(duration_ms: number): string | null;
  /** Has the keeper fence this process; rejects without a live lease. */
  adopt(pid: number): Promise<void>;
  /** A guest is about to be ended from here: it does not shut itself down. */
  stopping(uuid: string): void;
  /**
   * Runs a step that starts or stops a guest. If the guest powers off meanwhile, its process is left to that
   * step.
   */
  controlGuest<T>(uuid: string, step: () => Promise<T>): Promise<T>;
  /**
   * Tells when its guest has ended, and whether by powering off, until the answer is called. That is not its
   * user's wish.
   */
  watchEnd(uuid: string, onEnd: (powered_off: boolean) => void): () => void;
  /** Runs the start of a guest, so that a process which fails to start is not reported as a crash. */
  starting?<T>(uuid: string, start: () => Promise<T>): Promise<T>;
  /** A value that was sealed for this cluster. @throws Error that says why it cannot be read here */
  unseal(sealed: string): string;
  /** Asks another node; ends in bounded time. */
  readonly ask: AskNode;
  readonly sites: { readonly ask: AskSite };
  /** Resolves when it is applied here; rejects when it was refused, or its outcome is not known. */
  propose(command: Command): Promise<void>;
  /** null: this host has no remote API that needs one. */
  certificate(): Promise<CertificateReport | null>;
  /** The keeper was started before an upgrade. */
  readonly outdated_keeper?: boolean;
  copies?(): readonly NodeCopy[];
  /** Why this node does not hold the master IP although it leads; '' if nothing is wrong. */
  masterIpProblem?(): Promise<string>;
  addressProblems?(): Promise<readonly AddressProblem[]>;
  /** Repeats this host's probes, and ends within seconds. */
  probeNow?(): Promise<ProbeReport>;
  /** Makes the applied state durable. */
  flush(): Promise<unknown>;
  /** Await it before `hash`, which would otherwise block for long after many changes. */
  prepareHash?(): Promise<void>;
  /** State hash as of an index. */
  hash(): { readonly index: number; readonly hash: string };
}

export interface ActionContext {
  readonly signal: AbortSignal;
  progress(progress: Progress): void;
}

export type Actions = {
  readonly [V in VerbName]: (
    world: ActionWorld,
    args: NodeVerbs[V]['args'],
    ctx: ActionContext,
  ) => Promise<NodeVerbs[V]['result']>;
};

export function instanceOf(world: ActionWorld, uuid: string): Instance {
  const instance = world.state.get('instances', uuid);
  if (!instance) throw new Error(`instance ${uuid} does not exist`);
  return instance;
}

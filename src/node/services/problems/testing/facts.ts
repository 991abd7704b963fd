/**
 * Builds health facts for tests. By default they describe a healthy cluster of three voters that n1 leads.
 */
import { default_ipolicy } from '../../../../config/cluster/ipolicy.ts';
import type { Disk, Instance, Job, Node } from '../../../../config/model.ts';
import { aCluster, aNode, aReport, sceneState } from '../../../../ops/testing/placement-state.ts';
import type { LiveNode } from '../../../../ops/types.ts';
import { instanceJobs } from '../../../cluster/ha/job-watch.ts';
import type { Facts } from '../facts.ts';

const { min, max } = default_ipolicy.minmax[0]!;
/** The instances of most scenes have neither disks nor NICs. */
const any_instance = {
  ...default_ipolicy,
  minmax: [{ min: { ...min, 'disk-count': 0, 'disk-size': 0, 'nic-count': 0 }, max }],
};

export const now_s = 1_800_000_000;

export interface Scene {
  /** Overrides for nodes, by name. Names other than n1 to n3 add nodes that do not vote. */
  readonly nodes?: Readonly<Record<string, Partial<Node>>>;
  /** The reports by node name. Null means that the node has no report. */
  readonly reports?: Readonly<Record<string, LiveNode | null>>;
  readonly instances?: readonly Instance[];
  readonly disks?: readonly Disk[];
  readonly jobs?: readonly Job[];
  readonly self?: string;
  /** The names of the nodes that `self` has no connection to. */
  readonly cut?: readonly string[];
  readonly facts?: Partial<Facts>;
}

export function factsOf(scene: Scene = {}): Facts {
  const { reports = {}, self = 'n1', cut = [], instances = [], disks = [], jobs = [] } = scene;
  const nodes = Object.entries({ n1: {}, n2: {}, n3: {}, ...scene.nodes }).map(([name, changes], at) =>
    aNode(name, { member: at + 1, ...changes }),
  );
  const cluster = aCluster({
    enabled_disk_templates: ['file', 'sharedfile', 'rbd'],
    ipolicy: any_instance,
    file_storage_dir: '/srv/disks',
  });
  const state = sceneState({ cluster, nodes, instances, disks, jobs });
  return {
    cluster,
    wall_s: now_s,
    held: '',
    shared_directory: null,
    state,
    jobs: instanceJobs(state),
    self: nodes.find(({ name }) => name === self)!,
    leader: nodes[0]!,
    voters: nodes.slice(0, 3),
    connected: new Set(nodes.filter(({ name }) => !cut.includes(name)).map(({ uuid }) => uuid)),
    live: new Map(
      nodes.flatMap(({ uuid, name }) => (reports[name] === null ? [] : [[uuid, reports[name] ?? aReport()]])),
    ),
    stranded: { time: now_s, nodes: [] },
    ...scene.facts,
  };
}

export const leaderless: Partial<Facts> = { leader: null, live: new Map(), stranded: null };

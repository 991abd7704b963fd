import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { Badge, type Tone } from '../components/badge.tsx';

export interface NodeRow {
  readonly name: string;
  readonly group: string;
  /** The node's health or `suspect`, possibly followed by further words. */
  readonly condition: string | null;
  readonly master: boolean;
  readonly voter: boolean;
  readonly drained: boolean;
  readonly offline: boolean;
  readonly vm_capable: boolean;
  readonly pinst_cnt: number;
  readonly sinst_cnt: number;
  readonly mtotal: number | null;
  readonly mfree: number | null;
  readonly dtotal: number | null;
  readonly dfree: number | null;
  readonly version: string | null;
  readonly tags: readonly string[];
}

export const node_fields = [
  ...(['name', 'group', 'condition', 'master', 'voter', 'drained', 'offline', 'vm_capable'] as const),
  ...(['pinst_cnt', 'sinst_cnt', 'mtotal', 'mfree', 'dtotal', 'dfree', 'version', 'tags'] as const),
];

/** Late heartbeats and free memory cause no events, so nodes are also polled. */
export const node_refresh = { on: ['node', 'instance', 'leader'], every_ms: 5_000 };

export const useNodes = () =>
  useResource('node rows', () => query<NodeRow>('node', node_fields), node_refresh);

const conditions: Readonly<Record<string, readonly [string, Tone]>> = {
  lost: ['Down', 'bad'],
  fenced: ['Fenced', 'bad'],
  suspect: ['Unreachable', 'warn'],
  ailing: ['Degraded', 'warn'],
  returning: ['Returning', 'info'],
};

export function nodeStatus({ condition, offline, drained }: NodeRow): readonly [label: string, tone: Tone] {
  if (offline) return ['Offline', 'neutral'];
  const trouble = conditions[/^\w+/.exec(condition ?? '')?.[0] ?? ''];
  return trouble ?? (drained ? ['Drained', 'info'] : ['Online', 'ok']);
}

export function NodeBadge({ node }: { readonly node: NodeRow }) {
  const [label, tone] = nodeStatus(node);
  return <Badge tone={tone}>{label}</Badge>;
}

export function nodeRole({ master, voter, vm_capable }: NodeRow): string {
  const role = master ? 'Leader' : voter ? 'Voter' : 'Non-voter';
  return vm_capable ? role : `${role}, no guests`;
}

/** Loads the choices that forms offer. A list is empty until it has loaded, or if the user may not read it. */
import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import type { Option } from '../components/fields.tsx';
import { mib } from '../format.ts';

interface NodeRow {
  readonly name: string;
  readonly health: string;
  readonly drained: boolean;
  readonly offline: boolean;
  readonly vm_capable: boolean;
  readonly mfree: number | null;
}

export interface ImageRow {
  readonly name: string;
  readonly format: string;
  readonly disk_size: number | null;
}

/** The nodes that can take an instance. */
export function useNodeOptions(): readonly (readonly [name: string, label: string])[] {
  const load = () => query<NodeRow>('node', ['name', 'health', 'drained', 'offline', 'vm_capable', 'mfree']);
  return (useResource('node choices', load, { on: ['node'] }).data ?? [])
    .filter((node) => node.health === 'member' && node.vm_capable && !node.drained && !node.offline)
    .map(({ name, mfree }) => [name, `${name} (${mib(mfree)} of memory free)`]);
}

export function useNetworkOptions(): readonly Option[] {
  const load = () => query<{ name: string; network: string | null }>('network', ['name', 'network']);
  const networks = useResource('network choices', load).data ?? [];
  return [
    ['', 'Default link of the cluster'],
    ...networks.map(({ name, network }): Option => [name, network ? `${name} (${network})` : name]),
  ];
}

export const useImages = () =>
  useResource('image choices', () => query<ImageRow>('image', ['name', 'format', 'disk_size']), {
    on: ['job'],
  });

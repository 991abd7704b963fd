/** The versions of Skein that nodes run, and which of them keep the cluster from a higher feature level. */

/**
 * The version that is assumed for an agent that reports none. Only releases with this version do not report
 * it.
 */
export const unreported_version = '0.1.0';

export interface NodeVersion {
  readonly name: string;
  readonly version: string;
  /** The highest feature level that it supports. */
  readonly newest: number;
}

/** Names the nodes that support fewer feature levels than others do; null if there are none. */
export function tooOldNodes(nodes: readonly NodeVersion[]): string | null {
  const wanted = Math.max(...nodes.map(({ newest }) => newest));
  const old = nodes.filter(({ newest }) => newest < wanted);
  if (old.length === 0) return null;
  const names = old.map(({ name, version, newest }) => `${name} (version ${version}, up to level ${newest})`);
  return `these nodes are too old for feature level ${wanted}: ${names.join(', ')}`;
}

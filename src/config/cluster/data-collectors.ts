/** The data collectors of Ganeti's monitoring agent, and the cluster's settings for them. */

export const ganeti_collectors = [
  'cpu-avg-load',
  'xen-cpu-avg-load',
  'diskstats',
  'drbd',
  'inst-status-xen',
  'lv',
] as const;
export const collector_names = [...ganeti_collectors, 'inst-status-kvm'] as const;
export type CollectorName = (typeof collector_names)[number];

/** The default time between two samples of a collector, as in Ganeti. */
export const default_interval_us = 5_000_000;
export const max_interval_us = 3_600_000_000;

/** The cluster stores only the settings that differ from the defaults. */
interface Settings {
  readonly enabled_data_collectors?: Readonly<Record<string, boolean>> | undefined;
  readonly data_collector_interval?: Readonly<Record<string, number>> | undefined;
}

export function collectorSetting(
  cluster: Settings | undefined,
  name: CollectorName,
): { readonly active: boolean; readonly interval: number } {
  return {
    active: cluster?.enabled_data_collectors?.[name] ?? true,
    interval: cluster?.data_collector_interval?.[name] ?? default_interval_us,
  };
}

/** Returns the setting that `read` selects for each of Ganeti's collectors, by collector name. */
export function ganetiCollectors<T>(
  cluster: Settings,
  read: (setting: ReturnType<typeof collectorSetting>) => T,
): Readonly<Record<string, T>> {
  return Object.fromEntries(ganeti_collectors.map((name) => [name, read(collectorSetting(cluster, name))]));
}

/**
 * Merges the changes into `before`, and drops the values that equal the default `fallback`, because those are
 * not stored.
 */
export function changedSettings<T>(
  before: Readonly<Record<string, T>> | undefined,
  changes: Readonly<Record<string, T>>,
  fallback: T,
): Readonly<Record<string, T>> {
  return Object.fromEntries(
    Object.entries({ ...before, ...changes }).filter(([, value]) => value !== fallback),
  );
}

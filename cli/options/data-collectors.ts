/**
 * Reads the options that configure Ganeti's data collectors, which gather monitoring data on each node. The
 * job checks the names of the collectors.
 */
import { usageError } from '../runtime/exit-status.ts';
import { parseKeyValues, parseYesNo } from './key-values.ts';

/** Parses a value such as `lv=false,diskstats=true`. */
export function parseEnabledCollectors(text: string, option: string): Record<string, boolean> {
  const given = Object.entries(parseKeyValues(text, option));
  return Object.fromEntries(given.map(([name, value]) => [name, parseYesNo(String(value), option)]));
}

/**
 * Parses a value such as `cpu-avg-load=30`. As in Ganeti, the input is in seconds and the result is in
 * microseconds.
 */
export function parseCollectorIntervals(text: string, option: string): Record<string, number> {
  const intervals = Object.entries(parseKeyValues(text, option)).map(([name, value]) => {
    if (typeof value === 'string' && Number(value) > 0) return [name, Math.round(Number(value) * 1e6)];
    throw usageError(`${option}: ${name} needs a number of seconds above 0`, `${option} ${name}=30`);
  });
  return Object.fromEntries(intervals);
}

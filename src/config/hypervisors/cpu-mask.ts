/**
 * Parses and formats sets of CPUs. The kernel writes them as lists such as `0-3,8`. Ganeti's parameter
 * `cpu_mask` has one such list for the whole guest, or one for each virtual CPU. The functions have no side
 * effects.
 */

/** CPU numbers in ascending order, without duplicates. */
export type CpuSet = readonly number[];

export const cpu_mask_grammar =
  'all, CPUs such as 1,3-5, or one of these for each virtual CPU, such as 0-1:2:all';

/** No kernel supports more CPUs. A limit is needed because ranges are expanded in memory. */
const max_cpus = 8192;

/** Parses a list such as `0-3,8`. Returns null if the text is not a valid list. */
export function parseCpuList(text: string): CpuSet | null {
  const cpus = new Set<number>();
  for (const part of text.split(',')) {
    const [, first, last = first] = /^\s*(\d+)\s*(?:-\s*(\d+)\s*)?$/.exec(part) ?? [];
    if (first === undefined || Number(first) > Number(last) || Number(last) >= max_cpus) return null;
    for (let cpu = Number(first); cpu <= Number(last); cpu++) cpus.add(cpu);
  }
  return [...cpus].sort((a, b) => a - b);
}

/** Formats a set of CPUs as the kernel does, for example `0-3,8`. */
export function showCpuList(cpus: CpuSet): string {
  const ranges: [number, number][] = [];
  for (const cpu of cpus) {
    const range = ranges.at(-1);
    if (range?.[1] === cpu - 1) range[1] = cpu;
    else ranges.push([cpu, cpu]);
  }
  return ranges.map(([first, last]) => (first === last ? `${first}` : `${first}-${last}`)).join(',');
}

/**
 * Parses a `cpu_mask` as Ganeti's ParseMultiCpuMask does. The result has one entry for the whole guest, or
 * one for each virtual CPU. The entry `'all'` means no pinning. Returns null if the mask is invalid.
 */
export function parseCpuMask(mask: string): readonly (CpuSet | 'all')[] | null {
  const entries = mask.split(':').map((entry) => (entry === 'all' ? entry : parseCpuList(entry)));
  return entries.every((entry) => entry !== null) ? entries : null;
}

/**
 * Returns an error message if a guest with this number of virtual CPUs cannot have the mask, and otherwise
 * null. A missing or empty mask means `all`.
 */
export function cpuMaskProblem(mask: unknown, vcpus: number): string | null {
  if (mask === undefined || mask === null || mask === '') return null;
  const entries = parseCpuMask(String(mask));
  if (entries === null) return `cpu_mask=${JSON.stringify(mask)}: expected ${cpu_mask_grammar}`;
  if (entries.length === 1 || entries.length === vcpus) return null;
  return `cpu_mask=${JSON.stringify(mask)} has ${entries.length} entries: expected one entry, or one for each vCPU (the instance has ${vcpus})`;
}

/**
 * Sets of CPUs as text: the kernel's lists (`0-3,8`), and Ganeti's parameter `cpu_mask`, which is one such
 * list for the whole guest, or one for each of its virtual CPUs. Pure.
 */

/** Ascending, each once. */
export type CpuSet = readonly number[];

export const cpu_mask_grammar =
  'all, CPUs such as 1,3-5, or one of these for each virtual CPU, such as 0-1:2:all';

/** No kernel has more, and a range is written out in memory. */
const most_cpus = 8192;

/** Reads `0-3,8`; null: it is no such list. */
export function parseCpuList(text: string): CpuSet | null {
  const cpus = new Set<number>();
  for (const part of text.split(',')) {
    const [, first, last = first] = /^\s*(\d+)\s*(?:-\s*(\d+)\s*)?$/.exec(part) ?? [];
    if (first === undefined || Number(first) > Number(last) || Number(last) >= most_cpus) return null;
    for (let cpu = Number(first); cpu <= Number(last); cpu++) cpus.add(cpu);
  }
  return [...cpus].sort((a, b) => a - b);
}

/** As the kernel writes it. */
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
 * Reads a `cpu_mask` as Ganeti's ParseMultiCpuMask does: one entry for the whole guest, or one for each
 * virtual CPU; `'all'` binds to nothing. null: it is none.
 */
export function parseCpuMask(mask: string): readonly (CpuSet | 'all')[] | null {
  const entries = mask.split(':').map((entry) => (entry === 'all' ? entry : parseCpuList(entry)));
  return entries.every((entry) => entry !== null) ? entries : null;
}

/** Why a guest with so many virtual CPUs cannot have this mask; null: it can. Not set and '' mean `all`. */
export function cpuMaskProblem(mask: unknown, vcpus: number): string | null {
  if (mask === undefined || mask === null || mask === '') return null;
  const entries = parseCpuMask(String(mask));
  if (entries === null) return `cpu_mask=${JSON.stringify(mask)}: expected ${cpu_mask_grammar}`;
  if (entries.length === 1 || entries.length === vcpus) return null;
  return `cpu_mask=${JSON.stringify(mask)} has ${entries.length} entries: expected one entry, or one for each vCPU (the instance has ${vcpus})`;
}

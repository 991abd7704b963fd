/** The types of a benchmark (`Figure`) and of the measurements that it passes to the report. */

/** A limit that the median of a measurement must meet. */
export interface Goal {
  readonly kind: 'below' | 'at-least';
  readonly value: number;
  /** If true, the worst value must also meet the limit. */
  readonly worst_too?: true;
}

/** One line of the report. */
export interface Measurement {
  /** The name in the report, such as `failover-kill/commit`. */
  readonly name: string;
  readonly unit: 'ms' | 's' | 'kB' | 'MiB' | '%' | 'x' | 'count';
  readonly values: readonly number[];
  /** Load average of the machine when the first and the last value were taken. */
  readonly load1: readonly [number, number];
  readonly goal: Goal | null;
  readonly note: string;
}

/** Receives each measurement as soon as it is complete. */
export type Emit = (measurement: Measurement) => void;

export interface BenchContext {
  readonly trials: number;
  /** If true, run fewer rounds. The results show that the benchmark works, but should not be quoted. */
  readonly quick: boolean;
  /** The duration of the benchmark that checks that no election happens. */
  readonly minutes: number;
  /** The number of nodes for the `scale` benchmark. Undefined means the default. */
  readonly nodes?: number | undefined;
  /** The number of running instances per node for the `scale` benchmark. Undefined means the default. */
  readonly guests?: number | undefined;
  /** The size of the disk for the `backup` benchmark. Undefined means the default. */
  readonly disk_mib?: number | undefined;
  readonly emit: Emit;
  /** Prints a progress message for the user. */
  readonly say: (line: string) => void;
  /** Is aborted when the run should end early (Ctrl-C). Benchmarks check it between trials. */
  readonly signal: AbortSignal;
}

export interface Figure {
  readonly name: string;
  readonly summary: string;
  /** Whether the benchmark needs root, to create network namespaces. */
  readonly root: boolean;
  /** The programs that the benchmark needs in addition to those of the lab, with their Debian packages. */
  readonly needs: readonly (readonly [command: string, debian_package: string])[];
  /** The number of trials if the user gives none. The default is 20. */
  readonly usual_trials?: number;
  run(context: BenchContext): Promise<void>;
}

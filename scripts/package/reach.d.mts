import type { BuildOptions, BuildResult } from 'esbuild';
import type { Package } from './contents.mjs';

/** What a program can load. Paths are from the package's root. */
export interface Reach {
  readonly program: string;
  readonly files: readonly string[];
  readonly modules: readonly string[];
  /** Its sources that compute a name, so that it cannot be checked. */
  readonly computed: readonly string[];
}

export const reach_options: BuildOptions;
/** @param result of one bundle that was built in `root` with {@link reach_options} and `write: false` */
export function reachOfBundle(root: string, result: BuildResult): Reach;
export function reachOfLauncher(root: string, program: string): Reach;
/** One sentence for each thing that a program can load and a package with that program lacks. */
export function missingParts(reaches: readonly Reach[], packages: readonly Package[]): readonly string[];

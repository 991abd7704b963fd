import type { BuildOptions, BuildResult } from 'esbuild';
import type { Package } from './contents.mjs';

/** What a program can load. Paths are from the package's root. */
export interface Reach {
  readonly program: string;
  readonly files: readonly string[];
  readonly modules: readonly string[];
  /** The source files that compute the name of what they load, which therefore cannot be checked. */
  readonly computed: readonly string[];
}

export const reach_options: BuildOptions;
/**
 * @param result The result of building one bundle in `root` with {@link reach_options} and `write: false`.
 */
export function reachOfBundle(root: string, result: BuildResult): Reach;
export function reachOfLauncher(root: string, program: string): Reach;
/** Returns an error message for each file or module that a program can load but that its package lacks. */
export function missingParts(reaches: readonly Reach[], packages: readonly Package[]): readonly string[];

/** Which test files belong to which suite, and how each suite is run. */
import { globSync } from 'node:fs';
import { join, matchesGlob } from 'node:path';
import { plan, type TestFile } from '../test/plan.ts';

const root = join(import.meta.dirname, '..');

export interface Suite {
  /**
   * Glob patterns, in the order in which the files start. The slowest come first, so that both processors
   * finish together.
   */
  readonly files: readonly string[];
  readonly concurrency: number;
  readonly timeout_ms: number;
}

const unit_tests = [
  'test/smoke/*.test.ts',
  'test/conformance/**/*.test.ts',
  'test/ui/*.test.ts',
  'test/walk/{content,coverage}.test.ts',
  '{src,cli,terraform,scripts,bench}/**/*.test.ts',
];

/**
 * A file belongs to the first suite here that matches it. Most tests of real agents wait, so two run at once.
 */
export const suites: Readonly<Record<string, Suite>> = {
  slow: {
    files: [
      'test/conformance/htools-hspace.test.ts',
      'test/cluster/{ganeti-move,leave-leader-death,load,mirror-copies,moving-in}.test.ts',
    ],
    concurrency: 2,
    timeout_ms: 600_000,
  },
  peers: {
    files: [
      'test/cluster/ganeti*.test.ts',
      'test/conformance/{htools-*,rapi-client,ganeti-*,arithmetic}.test.ts',
    ],
    concurrency: 2,
    timeout_ms: 600_000,
  },
  // A row in test/plan.ts moves a unit test from the quick suite to this one.
  thorough: {
    files: [
      'sim/scenarios/*.test.ts',
      ...Object.keys(plan).filter((file) => unit_tests.some((pattern) => matchesGlob(file, pattern))),
    ],
    concurrency: 2,
    timeout_ms: 600_000,
  },
  unit: {
    files: unit_tests,
    // With two processes, the cores would be idle for a quarter of the time.
    concurrency: 3,
    timeout_ms: 300_000,
  },
  swarm: { files: ['test/simulator/*.test.ts'], concurrency: 1, timeout_ms: 2_400_000 },
  simulator: { files: ['sim/**/*.test.ts'], concurrency: 2, timeout_ms: 180_000 },
  cluster: {
    files: [
      'test/cluster/{drain,failover,guests,jobs-leader-death,migration,mirror}.test.ts',
      'test/cluster/**/*.test.ts',
      'test/long/**/*.test.ts',
      'test/volatile-disk/*.test.ts',
    ],
    concurrency: 2,
    timeout_ms: 600_000,
  },
  package: { files: ['test/package/*.test.ts'], concurrency: 1, timeout_ms: 600_000 },
  hosts: {
    files: [
      'test/{hosts,hosts/acceptance,hosts/backup-files,hosts/backups,hosts/burnin,hosts/mistakes,hosts/passthrough,hosts/projects,hosts/sites,hosts/tutorial,hosts/workstation,terraform}/*.test.ts',
    ],
    concurrency: 1,
    timeout_ms: 2_400_000,
  },
  walk: { files: ['test/walk/*.test.ts'], concurrency: 1, timeout_ms: 2_400_000 },
};

export function filesOf(name: string): readonly string[] {
  const taken = new Set<string>();
  for (const [each, { files }] of Object.entries(suites)) {
    const own = files
      .flatMap((pattern) => globSync(pattern, { cwd: root }).sort())
      .filter((file) => !taken.has(file));
    if (each === name) return [...new Set(own)];
    for (const file of own) taken.add(file);
  }
  return [];
}

export function suiteOf(file: string): string | undefined {
  return Object.keys(suites).find((name) =>
    suites[name]!.files.some((pattern) => matchesGlob(file, pattern)),
  );
}

/** The record treats the quick suite as one more file. It includes the checks of the manual. */
export const quick_suite: TestFile = {
  path: 'quick-suite',
  covers: [],
  pages: ['**/*.md', 'docs/**'],
  alone: true,
  // CI has already run it through `npm cit`.
  release_only: true,
  get parts() {
    return filesOf('unit');
  },
};

/** Everything that must pass for a release. */
export function planFiles(): readonly TestFile[] {
  return [{ ...quick_suite }, ...Object.entries(plan).map(([path, row]) => ({ ...row, path }))];
}

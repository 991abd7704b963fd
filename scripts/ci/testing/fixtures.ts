/** Checkouts and statuses for the tests of the runner. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { TestContext } from 'node:test';
import type { Row } from '../../../test/plan.ts';
import type { Result } from '../record.ts';
import { type Status, statusOf } from '../status.ts';

export interface Checkout {
  readonly root: string;
  write(path: string, text?: string): void;
  git(...args: readonly string[]): void;
}

/** An empty directory, which `git('init')` turns into a checkout. */
export function checkoutFor(t: TestContext): Checkout {
  const root = mkdtempSync(join(tmpdir(), 'skein-runner-'));
  t.after(() => rmSync(root, { recursive: true }));
  const settings = ['user.name=Test', 'user.email=test@example.org', 'commit.gpgsign=false'];
  return {
    root,
    write(path, text = '') {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), text);
    },
    git(...args) {
      const options = settings.flatMap((setting) => ['-c', setting]);
      execFileSync('git', [...options, ...args], { cwd: root, timeout: 60_000 });
    },
  };
}

/** The status of a file whose key is `now`. By default, its result is a pass on an older source. */
export function status(path: string, row: Partial<Row> = {}, result?: Partial<Result>): Status {
  const latest = result && { path, key: 'old', passed: true, ended: '2030-01-01T00:00:00Z', ...result };
  return statusOf({ path, covers: [], ...row }, 'now', new Map(latest && [[path, latest]]));
}

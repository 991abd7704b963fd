/** A hook that holds a migration before it begins, so that a test can act at a known point of a burn-in. */
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type CleanUp, waitUntil } from '../../../cluster/support.ts';

export interface MigrationHook {
  readonly dir: string;
  /** Waits for the next migration, and holds it until the action has ended. */
  beforeMigration(action: () => unknown): Promise<void>;
}

export function withMigrationHook(t: CleanUp): MigrationHook {
  const dir = mkdtempSync(join(tmpdir(), 'skein-hooks-'));
  t.after(async () => rmSync(dir, { recursive: true, force: true }));
  const [hold, reached] = [join(dir, 'hold'), join(dir, 'reached')];
  mkdirSync(join(dir, 'instance-migrate-pre.d'));
  writeFileSync(
    join(dir, 'instance-migrate-pre.d/hold'),
    `#!/bin/sh\ntouch ${reached}\nwhile [ -e ${hold} ]; do sleep 0.2; done\n`,
    { mode: 0o755 },
  );
  return {
    dir,
    async beforeMigration(action) {
      rmSync(reached, { force: true });
      writeFileSync(hold, '');
      try {
        await waitUntil(() => existsSync(reached), 'a migration');
        await action();
      } finally {
        rmSync(hold);
      }
    },
  };
}

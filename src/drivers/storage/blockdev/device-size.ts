import { runCommand } from '../../process/run-command.ts';

/** `stat` reports no size for a block device. */
export async function deviceBytes(node: string): Promise<number> {
  const { stdout } = await runCommand(['blockdev', '--getsize64', node], { timeout_ms: 15_000 });
  return Number(stdout);
}

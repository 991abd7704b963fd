import { runCommand } from '../../process/run-command.ts';

/**
 * Returns the size of a block device in bytes. It runs `blockdev`, because `stat` reports no size for block
 * devices.
 */
export async function deviceBytes(node: string): Promise<number> {
  const { stdout } = await runCommand(['blockdev', '--getsize64', node], { timeout_ms: 15_000 });
  return Number(stdout);
}

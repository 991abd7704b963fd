/** Gives each host of a lab an ext4 file system for its disks, which the walk can fill, fail and freeze. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { fileDir } from '../../../cli/lab/layout.ts';
import { loadState } from '../../../cli/lab/record.ts';
import type { CleanUp, Lab } from '../../cluster/support.ts';
import type { BreakableStorage } from '../site.ts';

/** EXT4_IOC_SHUTDOWN on the standard input. It syncs first, so the host's other instances lose nothing. */
const shut_down =
  'my $flags = pack("L", 0); ioctl(STDIN, 0x8004587d, $flags) or die "cannot shut ext4 down: $!"';
const timeout = 60_000;

const run = (program: string, ...args: readonly string[]): string =>
  execFileSync(program, args, { encoding: 'utf8', timeout }).trim();

/** Call it before the lab has disks. Taking the lab down unmounts the file systems. */
export function breakableStorage(t: CleanUp, lab: Lab): BreakableStorage {
  const dirOf = (node: string): string => lab.node(node).disk_dir!;
  const imageOf = (node: string): string => join(lab.node(node).dir, 'disks.ext4');
  const deviceOf = (node: string): string => run('losetup', '-n', '-O', 'NAME', '-j', imageOf(node));
  const mount = (node: string): string => run('mount', '-o', 'loop', imageOf(node), dirOf(node));
  const frozen = new Set<string>();

  /**
   * Returns the node's disk directory, after checking that it is on the node's own loop device. On any other
   * file system, these faults would take the machine down.
   */
  function ownDir(node: string): string {
    assert.equal(
      fs.statSync(dirOf(node)).dev,
      fs.statSync(deviceOf(node)).rdev,
      `the file system of ${node}`,
    );
    return dirOf(node);
  }

  function thaw(node: string): void {
    if (frozen.delete(node)) run('fsfreeze', '--unfreeze', ownDir(node));
  }
  t.after(async () => frozen.forEach(thaw));

  for (const node of lab.nodes) {
    run('mkfs.ext4', '-q', '-m', '0', '-E', 'assume_storage_prezeroed=1', imageOf(node.name), '8G');
    mount(node.name);
    fs.rmdirSync(join(ownDir(node.name), 'lost+found'));
    // Also mount it inside the running host, which would see this machine's new mounts only after its next
    // boot.
    run(
      'nsenter',
      '-t',
      String(loadState(node).keeper!.pid),
      '-m',
      'mount',
      deviceOf(node.name),
      fileDir(lab.dir),
    );
  }

  return {
    fill(node) {
      const filler = join(ownDir(node), 'filler');
      fs.mkdirSync(filler);
      // Each call fails but keeps the blocks that it got. It takes several calls, because ext4 then releases
      // some reserved blocks.
      for (const name of 'abc') spawnSync('fallocate', ['-l', '8G', join(filler, name)], { timeout });
      return () => fs.rmSync(filler, { recursive: true });
    },
    hang(node) {
      run('fsfreeze', '--freeze', ownDir(node));
      frozen.add(node);
      return () => thaw(node);
    },
    fail(node) {
      const fd = fs.openSync(ownDir(node), 'r');
      try {
        execFileSync('perl', ['-e', shut_down], { stdio: [fd, 'ignore', 'inherit'], timeout });
      } finally {
        fs.closeSync(fd);
      }
      return () => {
        // Other mount namespaces may keep the failed file system alive, so a copy of its image is mounted.
        run('umount', '--lazy', dirOf(node));
        run('cp', '--sparse=always', imageOf(node), `${imageOf(node)}.new`);
        fs.renameSync(`${imageOf(node)}.new`, imageOf(node));
        mount(node);
      };
    },
  };
}

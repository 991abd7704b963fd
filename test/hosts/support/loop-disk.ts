/**
 * A container's ext4 file system in an image file. It is mounted only in the container's own mount namespace,
 * so the kernel unmounts it and frees its loop device when the container ends, however that happens.
 */
import { execFileSync } from 'node:child_process';
import { closeSync, fstatSync, mkdirSync, openSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type Container, until } from './systemd-container.ts';

/** Node has no ioctl. This is EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH, on the standard input. */
const shut_down =
  'my $flags = pack("L", 2); ioctl(STDIN, 0x8004587d, $flags) or die "cannot shut ext4 down: $!"';

export class LoopDisk {
  /** The shell command that mounts it, for the container's option `mounts`. */
  readonly mount: string;
  readonly #image: string;
  readonly #mount_point: string;

  constructor(dir: string, name: string, size_gib: number) {
    this.#mount_point = join(dir, name);
    this.#image = `${this.#mount_point}.img`;
    this.mount = `mount -o loop ${name}.img ${name}`;
    mkdirSync(this.#mount_point, { recursive: true });
    // The kernel would otherwise fill the inode tables in the background.
    const options = ['-q', '-m', '0', '-E', 'assume_storage_prezeroed=1'];
    execFileSync('mkfs.ext4', [...options, this.#image, `${size_gib}G`], { timeout: 120_000 });
  }

  #loopDevices(): readonly string[] {
    const args = ['--noheadings', '--output', 'NAME', '--associated', this.#image];
    return execFileSync('losetup', args, { encoding: 'utf8', timeout: 30_000 }).match(/\S+/g) ?? [];
  }

  /**
   * Simulates a power cut. From now on nothing reaches the image, not even the journal, and data that was
   * only in the page cache is lost.
   */
  cutPower(container: Pick<Container, 'mounted'>): void {
    this.#runOn(container, 'perl', ['-e', shut_down]);
  }

  /** Freezes or thaws the file system. While it is frozen, every write to it hangs. */
  setFrozen(container: Pick<Container, 'mounted'>, frozen: boolean): void {
    this.#runOn(container, 'fsfreeze', [frozen ? '--freeze' : '--unfreeze', '/proc/self/fd/0']);
  }

  /** Runs a program with the file system's root as its standard input. */
  #runOn(container: Pick<Container, 'mounted'>, program: string, args: readonly string[]): void {
    const fd = openSync(container.mounted(this.#mount_point), 'r');
    try {
      // Check that this is the loop device's file system, because shutting down any other would take the
      // machine down.
      const { dev } = fstatSync(fd);
      if (!this.#loopDevices().some((device) => statSync(device).rdev === dev))
        throw new Error(`${this.#mount_point} is not the file system in ${this.#image}, so it is left alone`);
      execFileSync(program, args, { stdio: [fd, 'ignore', 'inherit'], timeout: 30_000 });
    } finally {
      closeSync(fd);
    }
  }

  /**
   * Waits until the kernel has unmounted the image. Before that, a new mount would share the old one's page
   * cache.
   */
  async released(): Promise<void> {
    await until(
      `the loop device of ${this.#image} to be freed`,
      async () => this.#loopDevices().length === 0,
    );
  }
}

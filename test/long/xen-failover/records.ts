/** Builds a Xen guest that writes numbered records (writer.c), and checks what it reports. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type CleanUp, type Lab, waitUntil } from '../../cluster/support.ts';
import { run, xenImage } from '../../hosts/support/xen-image.ts';
import { record, recordOffset, sector_bytes } from '../record-guest.ts';
import { Judge } from '../recorder.ts';

const port = 7000;
const timeout_ms = 600_000;

/** Writes the guest's initramfs, which reports to the lab's client and has a shell on its console. */
export function writeGuestInitrd(lab: Lab, file: string): void {
  const init = `#!/busybox sh
/busybox mkdir -p /bin /dev /proc
/busybox --install -s /bin
mount -t devtmpfs dev /dev; mount -t proc proc /proc
for module in /modules/*; do insmod "$module"; done
ip address add 10.77.0.100/24 dev eth0; ip link set eth0 up
/writer /dev/xvda ${lab.client!.address} ${port} &
while :; do sh; done
`;
  const dir = fs.mkdtempSync(`${file}.`);
  fs.writeFileSync(join(dir, 'init'), init, { mode: 0o755 });
  run(['gcc', '-static', '-O', '-Wall', '-o', 'writer', join(import.meta.dirname, 'writer.c')], dir);
  // The kernel unpacks one archive after the other, so this `init` replaces that of the image.
  fs.copyFileSync(join(xenImage(), 'guest.initrd'), file);
  run(['sh', '-c', 'ls | cpio --quiet -o -H newc >> "$0"', file], dir);
  fs.rmSync(dir, { recursive: true });
}

export class Records {
  readonly judge = new Judge();
  #first: string | undefined;
  #heard_ms: number | undefined;
  #longest_gap_ms = 0;

  constructor(t: CleanUp, lab: Lab) {
    const listen = ['ip', 'netns', 'exec', lab.client!.namespace, 'socat', '-u', `UDP-RECV:${port}`, '-'];
    const socat = spawn('setpriv', ['--pdeathsig', 'KILL', ...listen], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const ended = once(socat, 'close');
    createInterface(socat.stdout).on('line', (line) => this.#hear(line));
    t.after(async () => {
      socat.kill('SIGKILL');
      await ended;
    });
  }

  #hear(line: string): void {
    const [word = '', n, first] = line.split(' ');
    const source = `the boot after record ${first}`;
    if (first !== this.#first) this.judge.hear(source, 'F', Number(first), null);
    this.#first = first;
    this.judge.hear(source, word, Number(n), null);
    const now_ms = performance.now();
    this.#longest_gap_ms = Math.max(this.#longest_gap_ms, now_ms - (this.#heard_ms ?? now_ms));
    this.#heard_ms = now_ms;
  }

  /** Returns the longest time between two reports since the last call. */
  takeLongestGapMs(): number {
    const gap_ms = this.#longest_gap_ms;
    this.#longest_gap_ms = 0;
    return gap_ms;
  }

  /** Waits for new records from the guest's boot with this number, which must be its latest. */
  async continueIn(boot: number): Promise<void> {
    await this.#until(() => this.judge.starts >= boot, `boot ${boot} of the guest`);
    const wanted = this.judge.acknowledged + 10;
    await this.#until(() => this.judge.acknowledged >= wanted, `record ${wanted}`);
    assert.equal(this.judge.starts, boot, 'the guest was restarted');
  }

  async #until(holds: () => boolean, what: string): Promise<void> {
    const check = (): boolean => {
      assert.deepEqual(this.judge.breaches.slice(0, 5), []);
      assert.equal(this.judge.errors, 0, 'the guest had an I/O error, or found the record of another writer');
      return holds();
    };
    await waitUntil(check, what, timeout_ms, 500);
  }

  /** Checks that the disk has every record that the guest has ever acknowledged. */
  checkDisk(path: string): void {
    const disk = fs.readFileSync(path);
    for (let n = 1; n <= this.judge.acknowledged; n += 1) {
      const at = recordOffset(n);
      assert.ok(record(n).equals(disk.subarray(at, at + sector_bytes)), `record ${n} is lost`);
    }
  }
}

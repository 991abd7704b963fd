/**
 * Observes guests from outside. It polls their processes and cgroups on each host of a lab, so that a test
 * can tell when and where an instance was able to run (oracle O1 on real processes). It also reads their
 * consoles.
 */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { cgroupDirs } from '../../cli/lab/layout.ts';
import { statOf } from '../../cli/lab/proc.ts';
import type { OpInput } from '../../src/config/model.ts';
import { connectApi } from '../../src/node/services/api/api-client.ts';
import { cliOk, commandLine, type Lab, patience_ms, waitUntil } from './support.ts';

/**
 * Creates the smallest real guest. It counts once a second, and writes each number to its disk before it
 * prints it on its console.
 */
export function addGuest(
  lab: Lab,
  via: string,
  name: string,
  node: string,
  options: { readonly template?: string; readonly start?: boolean } = {},
): Promise<string> {
  const { template = 'sharedfile', start = true } = options;
  const disk = template === 'diskless' ? [] : ['--disk', '0:size=64m'];
  return cliOk(
    lab,
    via,
    [
      'instance',
      'add',
      '-t',
      template,
      ...disk,
      '-o',
      'skein-busybox+default',
      '-B',
      'memory=128m',
      '-n',
      node,
      ...(start ? [] : ['--no-start']),
      name,
    ],
    { timeout_ms: 3 * patience_ms },
  );
}

/** Returns the opcode that creates a guest of the fake hypervisor, for labs without real guests. */
export function fakeGuestOp(name: string, node: string): OpInput {
  return {
    OP_ID: 'OP_INSTANCE_CREATE',
    instance_name: name,
    mode: 'create',
    os_type: 'skein-busybox+default',
    no_install: true,
    disk_template: 'diskless',
    disks: [],
    nics: [],
    hypervisor: 'fake',
    pnode: node,
    start: true,
  };
}

export interface GuestProcess {
  readonly pid: number;
  readonly start_ticks: number;
  readonly node: string;
  /** True if the process cannot execute, because it is frozen by its cgroup, stopped by a signal, or dead. */
  readonly held: boolean;
}

/** QEMU processes of an instance, on whichever host of the lab. */
export function guestProcesses(lab: Lab, instance: string): readonly GuestProcess[] {
  const found: GuestProcess[] = [];
  for (const entry of readdirSync('/proc')) {
    if (!/^\d+$/.test(entry)) continue;
    const pid = Number(entry);
    const words = commandLine(pid);
    if (!words[0]?.includes('qemu-system')) continue;
    if (!words.some((word) => word.startsWith(`guest=${instance},`) || word === `guest=${instance}`))
      continue;
    const node = lab.nodes.find(({ run_dir }) => words.some((word) => word.includes(`${run_dir}/`)));
    const stat = statOf(pid);
    if (!node || !stat || stat.state === 'Z' || stat.state === 'X') continue;
    const held = stat.state === 'T' || isFrozen(lab, node.name, instance);
    found.push({ pid, start_ticks: stat.start_ticks, node: node.name, held });
  }
  return found;
}

/**
 * Returns the CPU time of the process's vCPU threads in clock ticks, or null if the process has ended or has
 * no such threads yet.
 */
function virtualCpuTicks(pid: number): number | null {
  const read = (path: string): string | null => {
    try {
      return readFileSync(path, 'latin1');
    } catch (error) {
      if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) return null;
      throw error;
    }
  };
  if (!existsSync(`/proc/${pid}/task`)) return null;
  let ticks: number | null = null;
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    if (!read(`/proc/${pid}/task/${thread}/comm`)?.startsWith('CPU ')) continue;
    const stat = read(`/proc/${pid}/task/${thread}/stat`);
    if (stat === null) continue;
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    ticks = (ticks ?? 0) + Number(fields[11]) + Number(fields[12]);
  }
  return ticks;
}

function isFrozen(lab: Lab, node: string, instance: string): boolean {
  const group = encodeURIComponent(`guest/${instance}`);
  return cgroupDirs(lab.node(node)).some((base) => {
    const read = (file: string): string => {
      const path = join(base, group, file);
      try {
        return existsSync(path) ? readFileSync(path, 'latin1') : '';
      } catch (error) {
        // The cgroup was removed between the check and the read.
        if (['ENOENT', 'ENODEV'].includes((error as NodeJS.ErrnoException).code ?? '')) return '';
        throw error;
      }
    };
    return read('freezer.state').trim() === 'FROZEN' || /^frozen 1$/m.test(read('cgroup.events'));
  });
}

/** The history of one QEMU process of the instance. Times are in milliseconds of this machine's clock. */
export interface GuestRun {
  readonly pid: number;
  readonly node: string;
  /** The times of the last poll that did not see the process, and of the first poll that did. */
  readonly not_before_ms: number;
  readonly first_ms: number;
  /** The time of the last poll at which its virtual CPUs were able to run. */
  last_running_ms: number;
  /**
   * The CPU time of its virtual CPUs when the process was last seen frozen or stopped. Null if it was not
   * seen in that state, or has run since.
   */
  held_ticks: number | null;
  last_ms: number;
}

/** Polls an instance's processes about every 40 ms. */
export class GuestWatch {
  readonly runs: GuestRun[] = [];
  /** The polls that found more than one process that was able to execute. */
  readonly doubles: string[] = [];
  looks = 0;
  readonly #lab: Lab;
  readonly #instance: string;
  #timer: NodeJS.Timeout | null = null;
  #last_ms = Date.now();

  constructor(lab: Lab, instance: string) {
    this.#lab = lab;
    this.#instance = instance;
    this.#poll();
  }

  #poll(): void {
    const before_ms = Date.now();
    const now = guestProcesses(this.#lab, this.#instance);
    const at_ms = Date.now();
    const executing: GuestProcess[] = [];
    for (const seen of now) {
      let run = this.runs.find(({ pid, node }) => pid === seen.pid && node === seen.node);
      if (!run) {
        run = {
          pid: seen.pid,
          node: seen.node,
          not_before_ms: this.#last_ms,
          first_ms: at_ms,
          last_running_ms: 0,
          held_ticks: null,
          last_ms: at_ms,
        };
        this.runs.push(run);
      }
      run.last_ms = at_ms;
      const ticks = virtualCpuTicks(seen.pid);
      if (seen.held) run.held_ticks = ticks;
      // A keeper that regains its lease thaws a guest that QEMU's monitor still has paused, so that the agent
      // can terminate it. The guest therefore counts as not executing until its virtual CPUs have used time
      // again.
      else if (run.held_ticks === null || (ticks !== null && ticks > run.held_ticks)) {
        run.held_ticks = null;
        run.last_running_ms = at_ms;
        executing.push(seen);
      }
    }
    if (executing.length > 1)
      this.doubles.push(`${at_ms}: ${executing.map(({ pid, node }) => `${pid} on ${node}`).join(', ')}`);
    this.looks += 1;
    this.#last_ms = before_ms;
    this.#timer = setTimeout(() => this.#poll(), 40);
  }

  /** The run that began last. */
  get latest(): GuestRun {
    const run = this.runs.at(-1);
    if (!run) throw new Error(`no process of ${this.#instance} was seen`);
    return run;
  }

  /**
   * Waits for the run that began after that of process `pid`. The configuration may report the new run before
   * this watch has polled it.
   */
  async successorOf(pid: number): Promise<GuestRun> {
    await waitUntil(
      () => this.latest.pid !== pid,
      `another process of ${this.#instance} than ${pid}`,
      patience_ms,
    );
    return this.latest;
  }

  stop(): void {
    if (this.#timer) clearTimeout(this.#timer);
    this.#timer = null;
  }
}

/** The output of a guest's serial console since attaching, read through an agent. */
export interface ConsoleTail {
  /** The numbers that the guest has printed, in order. */
  readonly counts: readonly number[];
  /** How many boot messages the guest has printed. */
  readonly boots: number;
  readonly closed: boolean;
  stop(): void;
}

/** Returns the console log that a host has kept since the guest's QEMU process started there. */
export function consoleLog(lab: Lab, node: string, instance: string): string {
  return readFileSync(join(lab.node(node).run_dir, 'kvm', instance, 'console.log'), 'latin1');
}

/**
 * Returns the first number that a migrated guest printed on `node`. Throws if the guest booted there or
 * skipped a number.
 */
export function countedOn(lab: Lab, node: string, instance: string): number {
  const text = consoleLog(lab, node, instance);
  assert.doesNotMatch(text, /SKEIN-GUEST \S+ up|Linux version/);
  const numbers = [...text.matchAll(/COUNT (\d+)\r?\n/g)].map(([, number]) => Number(number));
  const [first = Number.NaN] = numbers;
  for (const [at, number] of numbers.entries()) assert.equal(number, first + at);
  return first;
}

/** Attaches to a guest's console, and retries until it is available. */
export async function tailConsole(lab: Lab, via: string, instance: string): Promise<ConsoleTail> {
  const { client, stream } = await waitUntil(
    async () => {
      const connected = await connectApi(lab.node(via).socket);
      try {
        const attached = await connected.attachConsole(instance, 10_000);
        return { client: connected, stream: attached.stream };
      } catch (error) {
        connected.close();
        throw error;
      }
    },
    `a console of ${instance} through ${via}`,
    patience_ms,
    200,
  );
  const seen = { counts: [] as number[], boots: 0, closed: false };
  let text = '';
  stream.onData((bytes) => {
    text += Buffer.from(bytes).toString('latin1');
    const lines = text.split('\n');
    text = lines.pop() ?? '';
    for (const line of lines) {
      const count = /COUNT (\d+)/.exec(line);
      if (count) seen.counts.push(Number(count[1]));
      if (/SKEIN-GUEST \S+ up/.test(line)) seen.boots += 1;
    }
  });
  stream.onClose(() => {
    seen.closed = true;
  });
  return {
    get counts() {
      return seen.counts;
    },
    get boots() {
      return seen.boots;
    },
    get closed() {
      return seen.closed;
    },
    stop() {
      stream.close();
      client.close();
    },
  };
}

/** Runs a command in the shell on a guest's console, and returns its output. */
export async function runInGuest(lab: Lab, via: string, instance: string, command: string): Promise<string> {
  const client = await connectApi(lab.node(via).socket);
  try {
    const { stream } = await client.attachConsole(instance, 10_000);
    let text = '';
    stream.onData((bytes) => {
      text += Buffer.from(bytes).toString('latin1');
    });
    const say = (line: string) => stream.write(Buffer.from(`${line}\n`));
    await waitUntil(
      () => {
        if (text.includes('(a shell')) return true;
        say('');
        return false;
      },
      `a shell in ${instance}`,
      patience_ms,
      500,
    );
    // The quotes split the markers, so that the echo of the typed line is not mistaken for output. stty waits
    // until all output is sent, which the shell's exit would otherwise discard.
    say(`echo "BE""GIN"; ${command}; echo "E""ND"; stty sane; exit`);
    const found = await waitUntil(
      () => /BEGIN\r?\n([\s\S]*?)END/.exec(text),
      `${command} in ${instance}`,
      patience_ms,
    );
    stream.close();
    return found[1]!.replaceAll('\r', '');
  } finally {
    client.close();
  }
}

/** Waits until an instance has printed `numbers` numbers on its console, and returns them. */
export async function countOnConsole(
  lab: Lab,
  via: string,
  instance: string,
  numbers = 2,
  timeout_ms = 2 * patience_ms,
): Promise<readonly number[]> {
  const deadline = Date.now() + timeout_ms;
  for (;;) {
    const tail = await tailConsole(lab, via, instance);
    try {
      // If the console closes because the guest has moved, the loop attaches again.
      await waitUntil(
        () => tail.closed || tail.counts.length >= numbers,
        `${instance} to count ${numbers} numbers on its console (seen: ${tail.counts.join(' ')})`,
        Math.max(1, deadline - Date.now()),
      );
      if (tail.counts.length >= numbers) return tail.counts;
    } finally {
      tail.stop();
    }
  }
}

/**
 * Waits until the cluster reports the instance as running and exactly one process of it exists, on its
 * primary node. Returns that process.
 */
export async function runsOnce(
  lab: Lab,
  via: string,
  instance: string,
  timeout_ms = 2 * patience_ms,
): Promise<GuestProcess> {
  return waitUntil(
    async () => {
      const { rows: found } = await lab
        .node(via)
        .call('query', { resource: 'instance', names: [instance] }, { timeout_ms: 10_000 });
      const [row] = found;
      const processes = guestProcesses(lab, instance);
      const [only] = processes;
      return row?.status === 'running' && processes.length === 1 && only && only.node === row.pnode
        ? only
        : null;
    },
    `${instance} to run on one host`,
    timeout_ms,
    100,
  );
}

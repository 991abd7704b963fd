/**
 * Switches a host's power, and observes the result. A BMC may accept a command and drop it, take long to
 * carry it out, refuse requests meanwhile, or lose its link together with the host whose port it shares.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { steadyMs } from '../../process/steady-clock.ts';
import { DriverError } from '../../types.ts';
import { isUnreached, troubleOf } from '../types.ts';
import type { PowerState } from './protocol.ts';

export interface PowerSwitch {
  read(timeout_ms: number): Promise<PowerState>;
  send(wanted: 'on' | 'off', timeout_ms: number): Promise<void>;
}

/** Tests replace the clock. */
export interface Clock {
  now_ms(): number;
  sleep(ms: number): Promise<unknown>;
}

const real_clock: Clock = { now_ms: steadyMs, sleep };

const poll_ms = 1_000;
const request_timeout_ms = 15_000;
/** A command that has had no effect for this long is sent again. */
const resend_after_ms = 10_000;
const max_commands = 3;
/** A host with a faulty power supply starts and stops again, so "on" must last this long. */
const stays_on_ms = 5_000;

const state_words: Readonly<Record<PowerState, string>> = {
  on: 'is on',
  off: 'is off',
  'powering-on': 'is still powering on',
  'powering-off': 'is still powering off',
};

/** A refused login is final, because further attempts would lock the account. */
const mayPass = (error: unknown): boolean => troubleOf(error) === 'busy' || isUnreached(error);

/** A host that is powering off ignores "on". One that hangs in an orderly shutdown still needs "off". */
const needsCommand = (state: PowerState, wanted: 'on' | 'off', commands: number): boolean =>
  wanted === 'on' ? state === 'off' : state !== 'powering-off' || commands === 0;

/** Resolves only when the BMC reports the wanted state. */
export async function switchPower(
  power: PowerSwitch,
  wanted: 'on' | 'off',
  timeout_ms: number,
  clock: Clock = real_clock,
): Promise<void> {
  const deadline_ms = clock.now_ms() + timeout_ms;
  let commands = 0;
  let next_command_ms = 0;
  let has_changed = false;
  let has_started = false;
  let on_since_ms: number | null = null;
  let last = '';

  async function command(): Promise<void> {
    await power.send(wanted, request_timeout_ms).catch(async (error: unknown) => {
      // Some BMCs refuse a command that is already being carried out, or that has become needless.
      if (mayPass(error) || troubleOf(error) === 'login') throw error;
      if (commands === 0 && (await power.read(request_timeout_ms)) !== wanted) throw error;
    });
    commands += 1;
    next_command_ms = clock.now_ms() + resend_after_ms;
  }

  async function isReached(): Promise<boolean> {
    const state = await power.read(request_timeout_ms);
    last = `the host ${state_words[state]}`;
    if (state === 'off' && has_started) last = 'the host started, but lost its power again';
    on_since_ms = state === 'on' ? (on_since_ms ?? clock.now_ms()) : null;
    has_started ||= wanted === 'on' && (state === 'on' || state === 'powering-on');
    if (state === wanted)
      return on_since_ms === null || !has_changed || clock.now_ms() - on_since_ms >= stays_on_ms;
    has_changed = true;
    if (needsCommand(state, wanted, commands) && commands < max_commands && clock.now_ms() >= next_command_ms)
      await command();
    return false;
  }

  for (;;) {
    const commands_before = commands;
    try {
      if (await isReached()) return;
    } catch (error) {
      if (!mayPass(error)) throw error;
      last = (error as Error).message;
    }
    // The result of a command is read at once, because a failover may be waiting for it.
    if (commands > commands_before) continue;
    // A host that came on in time is watched for the whole of `stays_on_ms`.
    const grace_ms = wanted === 'on' && on_since_ms !== null ? stays_on_ms + poll_ms : 0;
    if (clock.now_ms() >= deadline_ms + grace_ms)
      throw new DriverError(
        'timeout',
        `it did not power the host ${wanted} within ${timeout_ms / 1000} s: ${last}`,
      );
    await clock.sleep(poll_ms);
  }
}

/**
 * Switches the host off and then on. The BMC's own power cycle is not used, because its result cannot be
 * observed. Giving up half-way would leave the host off, so the power-off gets twice the time, and the
 * power-on has its own.
 */
export async function cyclePower(
  power: PowerSwitch,
  timeout_ms: number,
  clock: Clock = real_clock,
): Promise<void> {
  const orWarn =
    (warning: string) =>
    (error: Error): never => {
      const code = error instanceof DriverError ? error.code : 'failed';
      throw new DriverError(code, `${error.message}; ${warning}, so check it with "skein node power status"`);
    };
  await switchPower(power, 'off', 2 * timeout_ms, clock).catch(
    orWarn('the host may yet go off and stay off'),
  );
  // The IPMI specification asks for a second without power.
  await clock.sleep(poll_ms);
  await switchPower(power, 'on', timeout_ms, clock).catch(
    orWarn('the host was switched off and may still be off'),
  );
}

/**
 * Validates the messages that the node's agent sends to the keeper, its supervisor process. It uses no schema
 * library, because the keeper must stay small. An invalid message changes nothing, and the error says what is
 * wrong with it.
 */
import type { MasterIpParams } from '../drivers/master-ip/types.ts';
import type { Cpuset, KeptDomain, ProcessSpec } from '../drivers/process/types.ts';
import type { KeeperInput } from './keeper-protocol.ts';

export type ParsedInput =
  | { readonly ok: true; readonly input: KeeperInput }
  /** `id` identifies the request to reply to. It is null if the message expects no reply. */
  | { readonly ok: false; readonly id: number | null; readonly error: string };

type Fields = Record<string, unknown>;

class BadField extends Error {}

export function parseKeeperInput(line: Fields): ParsedInput {
  try {
    return { ok: true, input: parse(line) };
  } catch (error) {
    if (!(error instanceof BadField)) throw error;
    return {
      ok: false,
      id: typeof line.id === 'number' ? line.id : null,
      error: `${String(line.type)}: ${error.message}`,
    };
  }
}

function parse(line: Fields): KeeperInput {
  switch (line.type) {
    case 'hello':
      return {
        type: 'hello',
        v: number(line, 'v'),
        pid: number(line, 'pid'),
        ...(line.thaws === true && { thaws: true }),
      };
    case 'lease':
      return {
        type: 'lease',
        deadline_ms: number(line, 'deadline_ms'),
        guard_slack_ms: number(line, 'guard_slack_ms'),
        reset: boolean(line, 'reset'),
      };
    case 'master':
      return { type: 'master', deadline_ms: number(line, 'deadline_ms'), params: masterParams(line.params) };
    case 'spawn':
      return { type: 'spawn', id: number(line, 'id'), spec: processSpec(line.spec) };
    case 'adopt':
      return { type: 'adopt', id: number(line, 'id'), pid: number(line, 'pid') };
    case 'raise-boot':
      return { type: 'raise-boot', id: number(line, 'id'), above: number(line, 'above') };
    case 'kill':
      return {
        type: 'kill',
        id: number(line, 'id'),
        name: string(line, 'name'),
        timeout_ms: number(line, 'timeout_ms'),
      };
    case 'list':
    case 'sync':
    case 'fence-test':
      return { type: line.type, id: number(line, 'id') };
    case 'paused':
      return { type: 'paused', name: string(line, 'name'), proven: boolean(line, 'proven') };
    case 'hold':
      return {
        type: 'hold',
        id: number(line, 'id'),
        name: string(line, 'name'),
        ...(line.fenced_io === true && { fenced_io: true }),
      };
    case 'let-go':
      return { type: line.type, id: number(line, 'id'), name: string(line, 'name') };
    case 'arm':
      return { type: 'arm', id: number(line, 'id'), armed: boolean(line, 'armed') };
    case 'peers':
      return { type: 'peers', urls: strings(line, 'urls'), node: string(line, 'node') };
    case 'beat':
      return { type: 'beat' };
    default:
      throw new BadField('unknown type');
  }
}

function masterParams(value: unknown): MasterIpParams | null {
  if (value === null) return null;
  const fields = object(value, 'params');
  const family = number(fields, 'family');
  if (family !== 4 && family !== 6) throw new BadField(`family is ${family}, expected 4 or 6`);
  return {
    netdev: string(fields, 'netdev'),
    ip: string(fields, 'ip'),
    netmask: number(fields, 'netmask'),
    family,
    script: string(fields, 'script'),
  };
}

function processSpec(value: unknown): ProcessSpec {
  const fields = object(value, 'spec');
  const argv = fields.argv;
  if (
    !Array.isArray(argv) ||
    argv.length === 0 ||
    !argv.every((word) => typeof word === 'string' && !word.includes('\0'))
  ) {
    throw new BadField(`argv is ${JSON.stringify(argv)}, expected a list of strings`);
  }
  const env: Record<string, string> = {};
  for (const [key, word] of Object.entries(object(fields.env, 'env'))) {
    if (typeof word !== 'string')
      throw new BadField(`env.${key} is ${JSON.stringify(word)}, expected a string`);
    env[key] = word;
  }
  const name = string(fields, 'name');
  if (name === '') throw new BadField(`name is empty`);
  return {
    name,
    tag: string(fields, 'tag'),
    argv: argv as string[],
    env,
    cwd: string(fields, 'cwd'),
    log_file: string(fields, 'log_file'),
    ...(fields.log_may_hang === true && { log_may_hang: true }),
    protected: boolean(fields, 'protected'),
    ...(fields.untied === undefined ? {} : { untied: boolean(fields, 'untied') }),
    ...(fields.needs_drain === true && { needs_drain: true }),
    ...(fields.devices === undefined ? {} : { devices: strings(fields, 'devices') }),
    ...(fields.cpuset === undefined ? {} : { cpuset: cpuset(fields.cpuset) }),
    ...(fields.domain === undefined ? {} : { domain: keptDomain(fields.domain) }),
    holds_sockets: fields.holds_sockets !== undefined && boolean(fields, 'holds_sockets'),
  };
}

function cpuset(value: unknown): Cpuset {
  const fields = object(value, 'cpuset');
  return { cpus: string(fields, 'cpus'), mems: string(fields, 'mems') };
}

function keptDomain(value: unknown): KeptDomain {
  const fields = object(value, 'domain');
  const uuid = string(fields, 'uuid');
  // The UUID must have the form in which Xen prints it. Otherwise it would not be found in Xen's list, and a
  // running domain would seem to be gone.
  if (!/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(uuid) || /^[0-]+$/.test(uuid))
    throw new BadField(`uuid is ${JSON.stringify(uuid)}, expected a UUID in lower case that is not dom0's`);
  return { uuid, hypervisor: string(fields, 'hypervisor') };
}

function object(value: unknown, key: string): Fields {
  if (value === null || typeof value !== 'object' || Array.isArray(value)) {
    throw new BadField(`${key} is ${JSON.stringify(value)}, expected an object`);
  }
  return value as Fields;
}

/** No number in the agent's messages may be negative or infinite. */
function number(fields: Fields, key: string): number {
  const value = fields[key];
  if (typeof value !== 'number' || !Number.isFinite(value) || value < 0) {
    throw new BadField(`${key} is ${JSON.stringify(value)}, expected a number of at least 0`);
  }
  return value;
}

function string(fields: Fields, key: string): string {
  const value = fields[key];
  if (typeof value !== 'string') throw new BadField(`${key} is ${JSON.stringify(value)}, expected a string`);
  return value;
}

function strings(fields: Fields, key: string): readonly string[] {
  const value = fields[key];
  if (!Array.isArray(value) || !value.every((item) => typeof item === 'string'))
    throw new BadField(`${key} is ${JSON.stringify(value)}, expected a list of strings`);
  return value;
}

function boolean(fields: Fields, key: string): boolean {
  const value = fields[key];
  if (typeof value !== 'boolean')
    throw new BadField(`${key} is ${JSON.stringify(value)}, expected true or false`);
  return value;
}

/** The syntax of the configuration files of Proxmox VE. This module does no I/O. */

import { filledLines } from '../../../src/text/decode.ts';
import { ImportError } from '../types.ts';

export type Settings = ReadonlyMap<string, string>;

export interface GuestConfig {
  /** The current settings, without those of snapshots and pending changes. */
  readonly settings: Settings;
  readonly description: string;
  readonly snapshots: readonly string[];
  readonly has_pending: boolean;
}

const max_settings = 1_000;

/** Makes text from a configuration safe to show in a message. */
export function quoted(text: string): string {
  return JSON.stringify(text.length > 120 ? `${text.slice(0, 120)}...` : text);
}

export function invalid(what: string, value: string, expected: string): ImportError {
  return new ImportError(`${what} is ${quoted(value)}: expected ${expected}`);
}

function percentDecoded(text: string): string {
  return text.replace(/(?:%[\da-f]{2}){1,8192}/gi, (run) =>
    Buffer.from(run.replaceAll('%', ''), 'hex').toString(),
  );
}

/** Proxmox skips a line that it cannot read. Here it is an error, because the line may have been a disk. */
export function parseGuestConfig(text: string): GuestConfig {
  const settings = new Map<string, string>();
  const notes: string[] = [];
  const sections: string[] = [];
  for (const { number, line: untrimmed } of filledLines(text)) {
    const line = untrimmed.trim();
    if (line.startsWith('[') && line.endsWith(']')) sections.push(line.slice(1, -1));
    if (sections.length > 0 || /^#(qm|vz)dump#/.test(line)) continue;
    const [, name, value = ''] = /^([a-z][\w.-]{0,63}):\s*(.*)$/s.exec(line) ?? [];
    const key = name === 'cdrom' ? 'ide2' : name;
    if (line.startsWith('#')) notes.push(line.slice(1));
    else if (key === undefined)
      throw new ImportError(`line ${number} of its configuration is not of the form "key: value"`);
    else if (key === 'description') notes.push(value);
    else if (key === 'rootfs' || key.startsWith('lxc.')) throw containerError();
    else if ((settings.get(key) ?? value) !== value)
      throw new ImportError(`line ${number} of its configuration gives ${key} a second value`);
    else settings.set(key, value);
    if (settings.size > max_settings) throw new ImportError(`it has more than ${max_settings} settings`);
  }
  if (settings.size === 0) throw new ImportError('its configuration has no settings');
  return {
    settings,
    description: percentDecoded(notes.join('\n')).trim(),
    snapshots: sections.filter((name) => !/^(pending$|special:)/i.test(name)),
    has_pending: sections.some((name) => /^pending$/i.test(name)),
  };
}

export function containerError(): ImportError {
  return new ImportError('it is an LXC container, and Skein runs only virtual machines');
}

/**
 * Splits a setting such as `scsi0: local:vm-1-disk-0,size=8G`. An absent setting has no options.
 * @param main The option whose name may be left out.
 */
export function optionsOf(settings: Settings, key: string, main: string): Settings {
  const options = new Map<string, string>();
  for (const part of (settings.get(key) ?? '').split(',').filter((each) => each.trim() !== '')) {
    const at = part.indexOf('=');
    const name = at < 0 ? main : part.slice(0, at).trim();
    if (options.has(name)) throw new ImportError(`${key} has the option ${quoted(name)} twice`);
    options.set(name, part.slice(at + 1).trim());
  }
  return options;
}

export function isOn(settings: Settings, key: string, fallback = false): boolean {
  const value = settings.get(key);
  if (value === undefined) return fallback;
  if (!/^(1|on|yes|true|0|off|no|false)$/i.test(value)) throw invalid(key, value, '0 or 1');
  return /^(1|on|yes|true)$/i.test(value);
}

export function wholeNumber(what: string, value: string, max: number): number {
  if (/^\d+$/.test(value) && Number(value) >= 1 && Number(value) <= max) return Number(value);
  throw invalid(what, value, `a whole number from 1 to ${max}`);
}

/** Returns keys such as `net2` and `net10`, ordered by the given prefixes and then by number. */
export function numberedKeys(settings: Settings, ...prefixes: readonly string[]): readonly string[] {
  return prefixes.flatMap((prefix) =>
    [...settings.keys()]
      .filter((key) => key.startsWith(prefix) && /^\d+$/.test(key.slice(prefix.length)))
      .sort((a, b) => Number(a.slice(prefix.length)) - Number(b.slice(prefix.length))),
  );
}

export interface Section {
  readonly type: string;
  readonly id: string;
  readonly settings: Settings;
}

/** Parses `storage.cfg` or `ha/resources.cfg`. */
export function parseSections(text: string): readonly Section[] {
  const sections: (Section & { settings: Map<string, string> })[] = [];
  for (const { line } of filledLines(text)) {
    const [, type, id] = /^([\w-]+):\s*(\S+)$/.exec(line.trimEnd()) ?? [];
    const [, key, value] = /^\s+([\w-]+)\s*(.*)$/s.exec(line.trimEnd()) ?? [];
    if (type !== undefined) sections.push({ type: type.toLowerCase(), id: id!, settings: new Map() });
    else if (key !== undefined) sections.at(-1)?.settings.set(key, value || '1');
  }
  return sections;
}

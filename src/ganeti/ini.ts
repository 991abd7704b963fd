/**
 * Parses and formats the INI dialect of Python's ConfigParser, in which Ganeti describes an export. This
 * module does no I/O.
 */

export type IniSection = ReadonlyMap<string, string>;

/**
 * A `config.ini` is damaged or unsupported. The message is worded so that the caller can put the file name in
 * front of it.
 */
export class ConfigError extends Error {}

/**
 * Parses the text into sections. Keys are converted to lower case. A line that is indented further than its
 * key continues the value.
 * @throws ConfigError
 */
export function parseIni(text: string): ReadonlyMap<string, IniSection> {
  const sections = new Map<string, Map<string, string>>();
  let section: Map<string, string> | undefined;
  let open: { readonly key: string; readonly indent: number } | undefined;
  for (const [at, whole] of text.split(/\r\n?|\n/).entries()) {
    const line = whole.trim().replaceAll('%%', '%');
    const indent = whole.length - whole.trimStart().length;
    if (/^[#;]/.test(line)) continue;
    if (open !== undefined && (line === '' || indent > open.indent)) {
      section!.set(open.key, `${section!.get(open.key)}\n${line}`);
      continue;
    }
    if (line === '') continue;
    const name = /^\[(.+)\]$/.exec(line)?.[1];
    if (name !== undefined) {
      if (sections.has(name)) throw new ConfigError(`line ${at + 1} repeats a section`);
      section = new Map();
      sections.set(name, section);
      open = undefined;
      continue;
    }
    // The line is not quoted in errors, because it may hold a private parameter.
    const split = line.search(/[=:]/);
    if (section === undefined || split < 1)
      throw new ConfigError(`line ${at + 1} is neither a [section] nor a "key = value" in one`);
    open = { key: line.slice(0, split).trimEnd().toLowerCase(), indent };
    if (section.has(open.key)) throw new ConfigError(`line ${at + 1} repeats a key`);
    section.set(open.key, line.slice(split + 1).trimStart());
  }
  for (const values of sections.values()) for (const [key, value] of values) values.set(key, value.trimEnd());
  return sections;
}

export function formatIni(sections: Readonly<Record<string, Readonly<Record<string, string>>>>): string {
  const line = ([key, value]: readonly [string, string]): string => {
    if (!/^\w[\w.+-]*$/.test(key)) throw new ConfigError(`it cannot have the key ${JSON.stringify(key)}`);
    return `${key} = ${value.replaceAll('%', '%%').replace(/\r\n?|\n/g, '\n\t')}\n`;
  };
  return Object.entries(sections)
    .map(([name, values]) => `[${name}]\n${Object.entries(values).map(line).join('')}\n`)
    .join('');
}

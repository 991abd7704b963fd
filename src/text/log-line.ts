/** Makes the JSON lines of an agent's log readable. Pure. */

function parseRecord(line: string): Record<string, unknown> | null {
  try {
    const record: unknown = JSON.parse(line);
    return typeof record === 'object' && record !== null && 'message' in record ? record : null;
  } catch {
    // A full disk can leave half a line.
    return null;
  }
}

/** `text` is the message with its fields as `key=value`, on one line. Returns null for a damaged line. */
export function parseLogLine(line: string): { time: string; level: string; text: string } | null {
  const record = parseRecord(line);
  if (record === null) return null;
  const { time, level, agent: _agent, message, ...fields } = record;
  const pairs = Object.entries(fields).map(
    ([key, value]) =>
      `${key}=${typeof value === 'string' && /^[^\s"]+$/.test(value) ? value : JSON.stringify(value)}`,
  );
  return {
    time: String(time),
    level: String(level),
    text: [String(message).replaceAll('\n', ' '), ...pairs].join(' '),
  };
}

/** `2026-01-31 12:00:00.123 WARN  message key=value`, in UTC like all times. */
export function formatLogLine(line: string): string {
  const entry = parseLogLine(line);
  if (entry === null) return line;
  return `${entry.time.replace('T', ' ').replace('Z', '')} ${entry.level.toUpperCase().padEnd(5)} ${entry.text}`;
}

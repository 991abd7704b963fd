/**
 * Translates the calendar events of systemd and Proxmox VE into cron fields, which earlier releases can run
 * too.
 */

const weekdays = ['monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday', 'sunday'];
const event =
  /^(?:(?<days>[a-z][a-z,.-]*?),? )?(?:(?:(?<year>[\d*,./]+)-)?(?<month>[\d*,./]+)(?<day>[-~][\d*,./]+) )?(?:(?<time>[\d*,./:]+) )?$/;

/** Turns `08..17,22` or `0/15` into a cron field. The caller checks the result. */
function field(text: string, highest: number): string {
  return text
    .replace(/\d+/g, (digits) => String(Number(digits)))
    .replace(/(?<=^|,)(\d+)\//g, `$1-${highest}/`)
    .replaceAll('..', '-');
}

const shortDay = (name: string): string => (weekdays.includes(name) ? name.slice(0, 3) : name);

/**
 * Translates a calendar event into five cron fields. Returns null if the text is not a calendar event.
 * @param text The event in lower case, with single spaces.
 * @param invalid Creates the error for an event that a schedule cannot represent.
 */
export function cronOfEvent(text: string, invalid: (why: string) => Error): string | null {
  const parts = event.exec(`${text.replaceAll(', ', ',').replace(/(?<=[a-z]),(?=[\d*])/, ' ')} `)?.groups;
  if (parts === undefined) return null;
  const { days = '*', year = '*', month = '*', day = '-*', time = '0:0' } = parts;
  // A single number is rejected as ambiguous. Proxmox VE reads it as minutes, but the user more likely means
  // an hour.
  if (/^\d+$/.test(time)) return null;
  const [hour = '', minute = '', second = '0', ...more] = (time.includes(':') ? time : `*:${time}`).split(
    ':',
  );
  if (more.length > 0 || /(?<!\.)\.(?!\.)/.test(text)) return null;
  if (!/^0+$/.test(second)) throw invalid('a schedule runs at whole minutes, so the seconds must be 00');
  if (year !== '*') throw invalid('a schedule repeats every year, so the year must be *');
  const clock = `${field(minute, 59)} ${field(hour, 23)}`;
  const weekday = days.replace(/[a-z]+/g, shortDay).replaceAll('..', '-');
  if (/^~0?7\/1$/.test(day) && /^[a-z]+$/.test(weekday)) return `${clock} * ${field(month, 12)} ${weekday}#L`;
  if (day.startsWith('~') && !/^~0?1$/.test(day))
    throw invalid(
      'only the last day of a month (~01) and a last weekday (fri *-*~07/1) can be counted from its end',
    );
  const date = day.startsWith('~') ? 'L' : field(day.slice(1), 31);
  // Cron runs when either the date or the weekday matches. With a plus sign, croner requires both, as systemd
  // does.
  const both = date !== '*' && weekday !== '*' ? '+' : '';
  return `${clock} ${date} ${field(month, 12)} ${both}${weekday}`;
}

/** Splits off the time zone that may follow a calendar event. */
export function splitTimezone(given: string): { readonly time: string; readonly timezone: string | null } {
  const [, time, timezone] = /^(.*\S)\s+(UTC|GMT|[CEW]ET|[a-z]+\/[a-z][\w/+-]*)$/i.exec(given.trim()) ?? [];
  return { time: time ?? given, timezone: timezone ?? null };
}

/** Words the API's explanation of where an instance runs. Pure. */

const disk = /\bdisk\/\d+/;

const cause = /has an out-of-sync secondary replica of (disk\/\d+)(, because .*): (it resyncs .*)/s;

/** The API has one line for the effect of a replica that is out of sync, and another for its cause. */
function withCauses(lines: readonly string[]): readonly string[] {
  const joined = new Map(lines.map((line) => [line, line]));
  for (const line of lines) {
    const [, name, reason, remedy] = cause.exec(line) ?? [];
    const effect = name && lines.find((other) => other.startsWith(`${name} is out of sync on `));
    if (!effect) continue;
    joined.delete(line);
    joined.set(effect, `${effect.replace(':', () => `${reason}:`)}; ${remedy}`);
  }
  return [...joined.values()];
}

/** The API reports a problem once for each disk. Such lines become one line that lists the disks. */
export function whyParagraphs(lines: readonly string[]): readonly string[] {
  return [...Map.groupBy(withCauses(lines), (line) => line.replace(disk, '')).values()].map((same) => {
    const disks = new Intl.ListFormat('en').format(
      same.map((line) => disk.exec(line)?.[0].slice('disk/'.length) ?? ''),
    );
    const text = same[0]!.replace(disk, same.length > 1 ? `each of the disks ${disks}` : `disk ${disks}`);
    return text.charAt(0).toUpperCase() + text.slice(1);
  });
}

/** Rewrites the API's explanation of where an instance runs into paragraphs for display. */
import { withReplicaCauses } from '../../src/errors/released-messages.ts';

const disk = /\bdisk\/\d+/;

/** The API reports a problem once for each disk. Such lines become one line that lists the disks. */
export function whyParagraphs(lines: readonly string[]): readonly string[] {
  return [...Map.groupBy(withReplicaCauses(lines), (line) => line.replace(disk, '')).values()].map((same) => {
    const disks = new Intl.ListFormat('en').format(
      same.map((line) => disk.exec(line)?.[0].slice('disk/'.length) ?? ''),
    );
    const text = same[0]!.replace(disk, same.length > 1 ? `each of the disks ${disks}` : `disk ${disks}`);
    return text.charAt(0).toUpperCase() + text.slice(1);
  });
}

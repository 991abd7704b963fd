import { mib, unknown_value } from '../format.ts';
import { Meter } from './meter.tsx';

interface Props {
  readonly label: string;
  readonly total_mib: number | null;
  readonly free_mib: number | null;
}

/** How much of a memory or a pool is in use. */
export function SpaceMeter({ label, total_mib, free_mib }: Props) {
  if (!total_mib || free_mib === null) return <span class="muted">{unknown_value}</span>;
  const used_mib = total_mib - free_mib;
  return (
    <div>
      <Meter label={label} value={used_mib} max={total_mib} />
      <span class="hint">
        {mib(free_mib)} free of {mib(total_mib)}
      </span>
    </div>
  );
}

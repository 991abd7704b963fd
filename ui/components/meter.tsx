import { percent } from '../format.ts';

interface Props {
  /** The name for screen readers. */
  readonly label: string;
  readonly value: number | null | undefined;
  readonly max?: number | null | undefined;
  /** Shown beside the bar. The default is the percentage. */
  readonly text?: string;
}

/** A bar that shows how much of something is used. It changes colour at 80 % and at 95 %. */
export function Meter({ label, value, max = 1, text }: Props) {
  const ratio = value == null || !max ? null : value / max;
  const filled = Math.min(1, ratio ?? 0);
  const tone = filled >= 0.95 ? 'bad' : filled >= 0.8 ? 'warn' : 'normal';
  return (
    <span class="meter">
      <span class="meter-bar" role="img" aria-label={`${label}: ${percent(ratio)}`}>
        <span class={`meter-${tone}`} style={{ width: `${filled * 100}%` }} />
      </span>
      <span class="meter-text">{text ?? percent(ratio)}</span>
    </span>
  );
}

import { Meter } from '../components/meter.tsx';
import type { Network } from './data.ts';

export function AddressUse({ network: { name, free_count, reserved_count } }: { readonly network: Network }) {
  const total = free_count! + reserved_count!;
  return (
    <div>
      <Meter label={`Addresses taken in ${name}`} value={reserved_count} max={total} />
      <span class="hint">
        {free_count!.toLocaleString('en')} free of {total.toLocaleString('en')}
      </span>
    </div>
  );
}

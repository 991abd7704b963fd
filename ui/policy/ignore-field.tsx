import type { Signal } from '@preact/signals';
import { may } from '../api/session.ts';
import { CheckField } from '../components/fields.tsx';
import { href } from '../shell/router.ts';

export function IgnorePolicyField({ value }: { readonly value: Signal<boolean> }) {
  if (!may('cluster', 'modify'))
    return <p>Stay within the limits, or ask a cluster administrator to change them.</p>;
  // The link opens another tab, so that the form keeps what was typed.
  const hint = (
    <>
      This applies only once. You can also{' '}
      <a href={href('settings', 'policy')} target="_blank" rel="noreferrer">
        change the limits
      </a>
      .
    </>
  );
  return <CheckField label="Ignore the instance policy" value={value} hint={hint} />;
}

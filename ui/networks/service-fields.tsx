import { useSignal } from '@preact/signals';
import { CheckField, TextField } from '../components/fields.tsx';
import { GroupsField } from '../firewall/groups-field.tsx';
import { parseWords } from '../instances/form-values.ts';
import type { Services } from './services.ts';

/** Returns the fields of a network's services, and their values. A hidden field changes nothing. */
export function useServices(before: Services, can_nat: boolean) {
  const [firewall, source_check] = [useSignal(before.firewall), useSignal(before.source_check)];
  const [dhcp, nat] = [useSignal(before.dhcp), useSignal(before.nat)];
  const [servers, domain] = [useSignal(before.dns_servers.join(' ')), useSignal(before.dns_domain ?? '')];
  const mtu = useSignal(String(before.mtu ?? ''));
  const is_valid = /^\d*$/.test(mtu.value.trim());
  const services: Services = {
    firewall: firewall.value,
    source_check: source_check.value,
    dhcp: dhcp.value,
    dns_servers: dhcp.value ? parseWords(servers.value) : before.dns_servers,
    dns_domain: dhcp.value ? domain.value.trim() || null : before.dns_domain,
    mtu: Number(mtu.value) || null,
    nat: can_nat && nat.value,
  };
  const fields = (
    <>
      <CheckField
        label="DHCP and DNS"
        value={dhcp}
        hint="Guests get their addresses from Skein, and can look each other up."
      />
      {dhcp.value && (
        <div class="field-row">
          <TextField
            label="DNS domain"
            value={domain}
            param={['DNS_domain', 'skein_dns_domain']}
            placeholder="internal"
          />
          <TextField
            label="Upstream DNS servers"
            value={servers}
            param={['DNS_server', 'skein_dns_servers']}
            placeholder="Those of each host"
          />
        </div>
      )}
      {can_nat && (
        <CheckField
          label="NAT"
          value={nat}
          hint="Guests reach the outside through the address of their host."
        />
      )}
      <CheckField
        label="Source check"
        value={source_check}
        hint="Guests can send only from their own addresses."
      />
      <GroupsField value={firewall} hint="These apply to every interface in the network." />
      <TextField
        label="MTU"
        type="number"
        value={mtu}
        param="skein_mtu"
        placeholder="Default"
        error={!is_valid && 'Enter a number of bytes, such as 1450.'}
      />
    </>
  );
  return { services, is_valid, fields };
}

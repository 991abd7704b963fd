import { session } from '../api/session.ts';
import { Badge, Tags } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { SelectField } from '../components/fields.tsx';
import { Card, Facts, Grid, Page } from '../components/page.tsx';
import { dateTime } from '../format.ts';
import { theme_choice } from '../shell/theme.ts';
import { DisableTotpDialog, EnableTotpDialog, PasswordDialog } from './dialogs.tsx';

const themes = [
  ['system', 'Same as the system'],
  ['light', 'Light'],
  ['dark', 'Dark'],
] as const;

function Security({ totp }: { readonly totp: boolean }) {
  return (
    <>
      <div class="setting">
        <strong>Password</strong>
        <Button small onClick={() => openDialog(<PasswordDialog />)}>
          Change password
        </Button>
      </div>
      <div class="setting">
        <span class="row">
          <strong>Two-factor authentication</strong>
          <Badge tone={totp ? 'ok' : 'neutral'}>{totp ? 'On' : 'Off'}</Badge>
        </span>
        <Button small onClick={() => openDialog(totp ? <DisableTotpDialog /> : <EnableTotpDialog />)}>
          {totp ? 'Turn off' : 'Turn on'}
        </Button>
      </div>
    </>
  );
}

export function AccountPage() {
  if (!session.value) return null;
  const { name, kind, rights, totp, expires, realm, projects = [] } = session.value;
  return (
    <Page title="Account">
      <Grid>
        <Card title="User">
          <Facts
            items={[
              ['Name', name],
              ['Rights', rights.length > 0 && <Tags key="rights" tags={rights} />],
              ['Projects', projects.map((each) => `${each.name} (${each.role})`).join(', ') || null],
              ['Session ends', expires && dateTime(expires)],
            ]}
          />
        </Card>
        <Card title="Security">
          {realm ? (
            <p class="muted">This user belongs to the realm {realm}. Change the password at its provider.</p>
          ) : kind === 'user' ? (
            <Security totp={totp} />
          ) : (
            <p class="muted">This user is defined in the users file. Change the password there.</p>
          )}
        </Card>
        <Card title="Appearance">
          <SelectField label="Theme" value={theme_choice} options={themes} />
        </Card>
        <Card title="About">
          <a href="/skein/v1/openapi.json" target="_blank" rel="noopener">
            Description of the API (OpenAPI)
          </a>
          <a href="/ui/licenses.txt" target="_blank" rel="noopener">
            Licences of the libraries in this interface
          </a>
        </Card>
      </Grid>
    </Page>
  );
}

/** The options of `skein setup`. Each answer to one of its questions is also an option. */
import { type Command, Option } from 'commander';
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
import { collect } from '../../options/collect.ts';
import { addEncodingOptions, type EncodingOptions } from '../backups/target-encoding.ts';
import { addInitOptions, type InitOptions } from '../cluster/init-settings.ts';

/** An option that was not given is undefined, also if it has a default. */
export interface SetupOptions extends InitOptions, EncodingOptions {
  readonly yes?: boolean;
  readonly hosts?: string;
  readonly fileStorageDir?: string;
  readonly sharedFileStorageDir?: string;
  readonly pool?: readonly string[];
  readonly vgName?: string;
  readonly nicParameters?: string;
  readonly bridge?: string;
  readonly guestAddresses?: string;
  readonly guestGateway?: string;
  readonly guestDns?: string;
  readonly admin?: string;
  readonly adminPasswordFile?: string;
  readonly backups?: string;
  readonly accessKey?: string;
  readonly secretKeyFile?: string;
  readonly region?: string;
  readonly alertWebhook?: string;
  readonly alertMail?: string;
  readonly smtp?: string;
  readonly smtpTls?: 'starttls' | 'implicit' | 'none';
  readonly smtpUser?: string;
  readonly smtpPasswordFile?: string;
  /** A password that was typed at the prompt. It is no option, because other users can see arguments. */
  readonly typed_password?: string;
}

export type Survey = ApiMethods['host.survey']['result'];

/** One part of the setup, whose input has been checked. It returns the lines for the summary. */
export type Part = () => Promise<readonly string[]>;

/** The answer that leaves a part out. */
export const none = 'none';

/** Each of these options has a meaning only together with another one. */
export const dependent_options: Readonly<Record<string, readonly string[]>> = {
  guestAddresses: ['guestGateway', 'guestDns'],
  admin: ['adminPasswordFile'],
  backups: ['accessKey', 'secretKeyFile', 'region', 'encryptionKeyFile', 'keySaved', 'compress'],
  alertMail: ['smtp', 'smtpTls', 'smtpUser', 'smtpPasswordFile'],
  smtp: ['alertMail'],
  smtpUser: ['smtpPasswordFile'],
  smtpPasswordFile: ['smtpUser'],
};

export function addSetupOptions(command: Command): Command {
  command
    .option('-y, --yes', 'ask nothing: take the defaults, and leave out what has none')
    .option('--hosts <count>', 'print the join commands for a cluster of this many hosts (default: 3)')
    .option(
      '--pool <name=location>',
      'add a storage pool, such as fast=/srv/nvme or bulk=vg:hdd; can be repeated',
      collect,
    )
    .option('--bridge <name>', 'the bridge for guests (default: br0, or the one with this host’s address)')
    .option(
      '--guest-addresses <range>',
      'unused addresses for guests as FIRST-LAST[/LENGTH], or dhcp for your own DHCP server (default: dhcp)',
    )
    .option('--guest-gateway <address>', 'gateway for those addresses (default: that of this host)')
    .option('--guest-dns <addresses>', 'name servers for those addresses (default: those of this host)')
    .option('--admin <name>', 'add an administrator for the web interface')
    .option(
      '--admin-password-file <file>',
      'file with that password, or - for standard input (default: generate and print one)',
    )
    .optionsGroup('Backups:')
    .option(
      '--backups <directory-or-url>',
      'back up all instances every night, to a directory or an S3 bucket',
    )
    .option('--access-key <key>', 'S3 access key')
    .option('--secret-key-file <file>', 'file with the S3 secret key')
    .option('--region <region>', 'S3 region (default: us-east-1)');
  addEncodingOptions(command)
    .optionsGroup('Alerts:')
    .option('--alert-webhook <url>', 'post alerts to this URL')
    .option('--alert-mail <addresses>', 'mail alerts to these addresses; the first is also the sender')
    .option('--smtp <host[:port]>', 'mail server')
    .addOption(
      new Option(
        '--smtp-tls <mode>',
        'encryption of mail (default: implicit on port 465, otherwise starttls)',
      ).choices(['starttls', 'implicit', 'none']),
    )
    .option('--smtp-user <name>', 'user name for the mail server')
    .option('--smtp-password-file <file>', 'file with the password for the mail server')
    .optionsGroup('Options of cluster init:');
  // The defaults of `cluster init` must not count as requests to change an existing cluster.
  return addInitOptions(command, false);
}

/**
 * Speeds up the start by defining options only for the subcommand that was typed. The other subcommands of
 * its group are registered by name only. Parsing their option definitions would take longer than everything
 * else that happens before the agent is called.
 */
import { Command, type Option } from 'commander';

class Subcommand extends Command {
  private readonly asked: string;
  /** The deferred calls that add this command's options, or null if options are added immediately. */
  private unread: (() => void)[] | null;

  constructor(name: string, asked: string) {
    super(name);
    this.asked = asked;
    this.unread = name === asked ? null : [];
  }

  override alias(): string;
  override alias(name: string): this;
  override alias(name?: string): this | string {
    if (name === undefined) return super.alias();
    const late = name === this.asked ? this.unread : null;
    if (late !== null) {
      this.unread = null;
      for (const read of late) read();
    }
    return super.alias(name);
  }

  override createCommand(name?: string): Command {
    return new Command(name);
  }

  override option(flags: string, ...rest: readonly unknown[]): this {
    const read = () => super.option(flags, ...(rest as [string?]));
    if (this.unread === null) return read();
    this.unread.push(read);
    return this;
  }

  override addOption(option: Option): this {
    if (this.unread === null) return super.addOption(option);
    this.unread.push(() => super.addOption(option));
    return this;
  }
}

/**
 * Makes the command groups that are added to `program` from now on skip the options of all subcommands except
 * `asked`.
 * @param asked the name of the typed subcommand. If it is null or `help`, all options are defined.
 */
export function expectCommand(program: Command, asked: string | null): void {
  if (asked === null || asked === 'help') return;
  program.createCommand = (name) => {
    const noun = new Command(name);
    noun.createCommand = (own = '') => new Subcommand(own, asked);
    return noun;
  };
}

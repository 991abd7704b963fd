/** The error for a command that the state machine has refused. `code` is the code of that refusal. */
import { type ErrorInfo, withInfo } from '../../../errors/error-info.ts';

export class CommandRefused extends Error {
  readonly code: string;
  constructor(code: string, message: string, info?: ErrorInfo) {
    super(message);
    this.name = 'CommandRefused';
    this.code = code;
    withInfo(this, info);
  }
}

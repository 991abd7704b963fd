"""An SMTP server for tests, on a free port of the loopback address.

Usage: smtp-server.py none|starttls|implicit [CERTIFICATE KEY]
It prints its port, and then each mail as a line of JSON. With TLS it demands the login skein / "pass word".
It refuses recipients whose address begins with "nobody".
"""
import asyncio
import email
import email.policy
import json
import ssl
import sys

from aiosmtpd.smtp import SMTP, AuthResult

mode = sys.argv[1]


class Handler:
    async def handle_RCPT(self, server, session, envelope, address, options):
        if address.startswith("nobody"):
            return "550 no such user"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope):
        mail = email.message_from_bytes(envelope.content, policy=email.policy.default)
        found = {"to": envelope.rcpt_tos, "subject": str(mail["subject"]), "body": mail.get_content()}
        print(json.dumps(found), flush=True)
        return "250 OK"


def check_login(server, session, envelope, mechanism, data):
    return AuthResult(success=(data.login, data.password) == (b"skein", b"pass word"), handled=False)


async def main():
    context = None
    options = {"hostname": "localhost"}
    if mode != "none":
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(sys.argv[2], sys.argv[3])
        options.update(authenticator=check_login, auth_required=True, auth_require_tls=mode == "starttls")
    if mode == "starttls":
        options.update(tls_context=context, require_starttls=True)
    server = await asyncio.get_running_loop().create_server(
        lambda: SMTP(Handler(), **options), "127.0.0.1", 0, ssl=context if mode == "implicit" else None
    )
    print(server.sockets[0].getsockname()[1], flush=True)
    await server.serve_forever()


asyncio.run(main())

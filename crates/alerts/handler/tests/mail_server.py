"""A mail server that prints each message as a line of JSON. Usage: mail_server.py PORT [CERTIFICATE KEY [MODE]]

MODE is `implicit` for TLS from the first byte, or the only login mechanism to offer."""
import base64
import email
import email.policy
import hmac
import json
import ssl
import sys

from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult


class Sink:
    greylisted = set()

    async def auth_CRAM__MD5(self, server, args):
        response = await server.challenge_auth("<1@mail>")
        expected = "user " + hmac.new(b"s3cret", b"<1@mail>", "md5").hexdigest()
        return AuthResult(success=response == expected.encode(), handled=False)

    async def auth_XOAUTH2(self, server, args):
        expected = b"user=user\x01auth=Bearer t0ken\x01\x01"
        return AuthResult(success=base64.b64decode(args[1]) == expected, handled=False)

    async def handle_RCPT(self, server, session, envelope, address, options):
        if address.startswith("gone"):
            return "550 5.1.1 no such user"
        if address.startswith("full"):
            return "452 4.2.2 mailbox full"
        if address.startswith("grey") and address not in self.greylisted:
            self.greylisted.add(address)
            return "451 4.7.1 try again later"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope):
        message = email.message_from_bytes(envelope.content, policy=email.policy.default)
        body = message.get_body(("html", "plain")).get_content()
        images = [
            {"id": part["Content-ID"], "disposition": part.get_content_disposition(), "bytes": list(part.get_content())}
            for part in message.walk()
            if part.get_content_type() == "image/png"
        ]
        if images and "textonly@example.com" in envelope.rcpt_tos:
            return "552 5.7.0 attachments are not accepted"
        if "spam" in body:
            return "554 5.7.1 content rejected"
        told = {name: message[name] for name in ("From", "To", "Subject", "Message-ID")}
        told.update(
            receivers=envelope.rcpt_tos,
            type=message.get_content_type(),
            body=body.strip(),
            images=images,
            hello=session.host_name,
            tls=session.ssl is not None,
            client_port=session.peer[1],
        )
        print(json.dumps(told), flush=True)
        return "250 OK"


def check(server, session, envelope, mechanism, data):
    return AuthResult(success=(data.login, data.password) == (b"user", b"s3cret"), handled=False)


options = {}
if len(sys.argv) > 2:
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(sys.argv[2], sys.argv[3])
    options = {"tls_context": context, "require_starttls": True, "authenticator": check, "auth_required": True}
if sys.argv[4:] == ["implicit"]:
    options = {"ssl_context": context}
elif sys.argv[4:]:
    options["auth_exclude_mechanism"] = {"PLAIN", "LOGIN", "CRAM-MD5", "XOAUTH2"} - {sys.argv[4]}
controller = Controller(Sink(), hostname="127.0.0.1", port=int(sys.argv[1]), enable_SMTPUTF8=False, **options)
controller.start()
print("ready", flush=True)
# The test ends it by closing the pipe, or by ending itself.
sys.stdin.read()
controller.stop()

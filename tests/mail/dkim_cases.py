"""Generates DKIM key records, and lets dkimpy judge them.

A record works if it verifies a message that was signed with its key. The tag h is only generated with sha256,
because dkimpy does not read it.
"""

import math
from base64 import b64encode
from collections.abc import Callable
from dataclasses import dataclass
from random import Random

import dkim
from case import ZONE, Case
from cryptography.hazmat.primitives.asymmetric import ed25519, rsa
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    PublicFormat,
)

MESSAGE = f"From: ada@{ZONE}\r\nTo: bob@example.net\r\nSubject: Test\r\n\r\nHello\r\n".encode()
EXPONENT = 65537


@dataclass
class Key:
    kind: str
    pair: rsa.RSAPrivateKey | ed25519.Ed25519PrivateKey

    def public(self, form: PublicFormat | None = None) -> str:
        """The public key in base64, by default in the form that DKIM uses."""
        form = form or (PublicFormat.SubjectPublicKeyInfo if self.kind == "rsa" else PublicFormat.Raw)
        encoding = Encoding.Raw if form == PublicFormat.Raw else Encoding.DER
        return b64encode(self.pair.public_key().public_bytes(encoding, form)).decode()

    def private(self, form: PrivateFormat) -> str:
        return b64encode(self.pair.private_bytes(Encoding.DER, form, NoEncryption())).decode()

    def pem(self) -> bytes:
        return self.pair.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())

    def record(self, value: str | None = None) -> str:
        return f"v=DKIM1; k={self.kind}; p={value or self.public()}"

    def failure(self, selector: str, text: str) -> str | None:
        is_ed25519 = isinstance(self.pair, ed25519.Ed25519PrivateKey)
        secret = b64encode(self.pair.private_bytes_raw()) if is_ed25519 else self.pem()
        algorithm = f"{self.kind}-sha256".encode()
        signature = dkim.sign(MESSAGE, selector.encode(), ZONE.encode(), secret, signature_algorithm=algorithm)
        records = {f"{selector}._domainkey.{ZONE}.".encode(): text.encode()}
        try:
            verified = dkim.verify(signature + MESSAGE, dnsfunc=lambda name, **_options: records[name])
        except (TypeError, ValueError, AssertionError, IndexError) as error:
            # dkimpy lets some errors of its decoders through.
            return f"the verifier raises {error!r}"
        return None if verified else "the signature fails"


def prime(random: Random, bits: int) -> int:
    small_factors = math.factorial(1000)
    while True:
        number = random.getrandbits(bits) | 3 << (bits - 2) | 1
        if math.gcd(number, small_factors) == 1 and number % EXPONENT != 1 and pow(2, number - 1, number) == 1:
            return number


def rsa_key(random: Random, bits: int) -> Key:
    """Unlike the library's generator, this one follows the seed and also makes weak keys."""
    p = prime(random, bits // 2)
    q = prime(random, bits // 2)
    d = pow(EXPONENT, -1, (p - 1) * (q - 1))
    public = rsa.RSAPublicNumbers(EXPONENT, p * q)
    return Key("rsa", rsa.RSAPrivateNumbers(p, q, d, d % (p - 1), d % (q - 1), pow(q, -1, p), public).private_key())


# The group of keys that a change applies to, and the record that it makes of such a key.
Change = tuple[str, Callable[[Key], str]]

VARIANTS: dict[str, Change] = {
    "plain": ("any", lambda k: k.record()),
    "Ed25519": ("ed25519", lambda k: k.record()),
    "only the key": ("rsa", lambda k: f"p={k.public()}"),
    "no version": ("any", lambda k: f"k={k.kind}; p={k.public()}"),
    "no spaces": ("any", lambda k: k.record().replace(" ", "")),
    "more spaces": ("any", lambda k: f"v = DKIM1 ;  k = {k.kind} ; p = {k.public()}"),
    "final semicolon": ("any", lambda k: k.record() + ";"),
    "more tags": ("any", lambda k: k.record().replace("; p=", "; h=sha256; s=email; t=s; n=a note; p=")),
    "unknown tag": ("any", lambda k: k.record() + "; g=*"),
    "type after the key": ("any", lambda k: f"v=DKIM1; p={k.public()}; k={k.kind}"),
    "space in the key": ("any", lambda k: k.record(k.public()[:30] + " " + k.public()[30:])),
    "PKCS#1 public key": ("rsa", lambda k: k.record(k.public(PublicFormat.PKCS1))),
}

MISTAKES: dict[str, Change] = {
    "PKCS#1 private key": ("rsa", lambda k: k.record(k.private(PrivateFormat.TraditionalOpenSSL))),
    "PKCS#8 private key": ("any", lambda k: k.record(k.private(PrivateFormat.PKCS8))),
    "PEM private key": ("any", lambda k: k.record(k.pem().decode().replace("\n", " "))),
    "PEM lines": ("rsa", lambda k: k.record(f"-----BEGIN PUBLIC KEY-----{k.public()}-----END PUBLIC KEY-----")),
    "44 octets": ("ed25519", lambda k: k.record(k.public(PublicFormat.SubjectPublicKeyInfo))),
    "Ed25519 without its type": ("ed25519", lambda k: f"v=DKIM1; p={k.public()}"),
    "RSA as Ed25519": ("rsa", lambda k: k.record().replace("k=rsa", "k=ed25519")),
    "no padding": ("ed25519", lambda k: k.record().rstrip("=")),
    "weak key": ("weak", lambda k: k.record()),
    "cut short": ("any", lambda k: k.record()[:-8]),
    "start missing": ("any", lambda k: k.record(k.public()[4:])),
    "no semicolon after the version": ("any", lambda k: k.record().replace(";", "", 1)),
    "no semicolon before the key": ("any", lambda k: k.record().replace("; p=", " p=")),
    "two semicolons": ("any", lambda k: k.record().replace(";", ";;", 1)),
    "version in lower case": ("any", lambda k: k.record().replace("v=DKIM1", "v=dkim1")),
    "other version": ("any", lambda k: k.record().replace("v=DKIM1", "v=DKIM2")),
    "repeated tag": ("any", lambda k: f"{k.record()}; k={k.kind}"),
    "type in capitals": ("any", lambda k: k.record().replace(f"k={k.kind}", f"k={k.kind.upper()}")),
    "tag in capitals": ("any", lambda k: k.record().replace("; p=", "; P=")),
    "word without a value": ("any", lambda k: k.record() + "; testing"),
    "other service": ("any", lambda k: k.record() + "; s=web"),
}


def generate(random: Random, count: int) -> list[Case]:
    keys = {
        "rsa": [rsa_key(random, bits) for bits in (1024, 1536, 2048)],
        "weak": [rsa_key(random, bits) for bits in (512, 768, 1022)],
        "ed25519": [Key("ed25519", ed25519.Ed25519PrivateKey.from_private_bytes(random.randbytes(32))) for _ in range(2)],
    }
    keys["any"] = keys["rsa"] + keys["ed25519"]
    cases = []
    for number in range(count):
        changes = list((MISTAKES if number % 2 else VARIANTS).items())
        change, (group, apply) = changes[number // 2 % len(changes)]
        key = random.choice(keys[group])
        text = apply(key)
        cases.append(Case(f"s{number}._domainkey.{ZONE}", text, change, key.failure(f"s{number}", text)))
    return cases

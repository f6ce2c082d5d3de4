// Help for each record type.

/**
 * The purpose, the fields and an example of each type, most common first.
 * @type {Record<string, [purpose: string, fields: string, example: string]>}
 */
export const TYPES = {
  A: ['Points the name at an IPv4 address.', 'address', '192.0.2.1'],
  AAAA: ['Points the name at an IPv6 address.', 'address', '2001:db8::1'],
  CNAME: ['Makes the name an alias. It can have no other records, so not at @.', 'target', 'app.example.net.'],
  ALIAS: ['Serves the addresses of another name, and follows their changes. It works at @.', 'target', 'app.example.net.'],
  MX: ['Names a mail server. The lowest preference is tried first.', 'preference host', '10 mail.example.net.'],
  TXT: ['Holds text, such as SPF or DKIM. Plain text is quoted and split for you.', 'text', 'v=spf1 mx -all'],
  NS: ['Delegates the name to another name server.', 'host', 'ns1.example.net.'],
  SRV: ['Locates a service, under a name such as _sip._tcp.', 'priority weight port host', '10 5 5060 sip.example.net.'],
  CAA: ['Says which certificate authorities may issue for the name.', 'flags tag value', '0 issue "ca.example.net"'],
  PTR: ['Gives the host name of an address, in a reverse zone.', 'host', 'www.example.net.'],
  HTTPS: ['Tells browsers how to connect. The target . means this name.', 'priority target parameters', '1 . alpn=h2,h3'],
  SVCB: ['Tells clients how to connect to a service.', 'priority target parameters', '1 dns.example.net. alpn=dot'],
  CERT: ['Publishes a certificate.', 'type key-tag algorithm base64', '1 0 0 AQIDBA=='],
  DHCID: ['Records which DHCP client owns the name.', 'base64', `AAEB${'A'.repeat(43)}=`],
  DNAME: ['Redirects all names below this one to another domain.', 'target', 'example.net.'],
  DS: ['Secures a delegation. It goes beside the child’s NS records.', 'key-tag algorithm digest-type digest', `12345 13 2 ${'AB'.repeat(32)}`],
  HINFO: ['Describes a host.', 'cpu os', '"amd64" "Linux"'],
  LOC: ['Gives a geographic position.', 'latitude longitude altitude', '52 31 12 N 13 24 18 E 34m'],
  NAPTR: ['Rewrites a name, for SIP and ENUM.', 'order preference flags service regexp replacement', '10 10 "S" "SIP+D2U" "" _sip._udp.example.net.'],
  OPENPGPKEY: ['Publishes an OpenPGP key, under HASH._openpgpkey.', 'base64', 'AQIDBA=='],
  RP: ['Names the responsible person.', 'mailbox txt-name', 'admin.example.net. .'],
  SMIMEA: ['Pins an S/MIME certificate, under HASH._smimecert.', 'usage selector matching-type data', `3 1 1 ${'AB'.repeat(32)}`],
  SPF: ['Obsolete: publish the mail policy as TXT instead.', 'text', 'v=spf1 mx -all'],
  SSHFP: ['Publishes the fingerprint of an SSH host key; see ssh-keygen -r.', 'algorithm digest-type digest', `4 2 ${'ab'.repeat(32)}`],
  TLSA: ['Pins a TLS certificate, under a name such as _25._tcp.mail.', 'usage selector matching-type data', `3 1 1 ${'AB'.repeat(32)}`],
  URI: ['Points a service at a URI, under a name such as _ftp._tcp.', 'priority weight uri', '10 1 "ftp://ftp.example.net/"'],
};

/** @type {(typeof TYPES)[string]} */
export const OTHER_TYPE = ['Any type can be written in the generic form of RFC 3597.', '\\# length hex', '\\# 2 abcd'];

export const SINGLE_VALUED = ['ALIAS', 'CNAME', 'DNAME'];

// Recursive resolvers on loopback, for the targets of ALIAS records and for finding a parent zone.

import { createSocket } from 'node:dgram';
import { once } from 'node:events';

const [HEADER_OCTETS, TYPE_A, SERVFAIL] = [12, 1, 2];
const RECURSION_AVAILABLE = 0x80;

/**
 * Answers every A query with `addresses`, and other types with no data. While `addresses` is null, it answers SERVFAIL.
 * `settings` makes a server use it, and look each target up every second.
 */
export async function startResolver(addresses) {
  const socket = createSocket('udp4').bind(0, '127.0.0.1');
  await once(socket, 'listening');
  const settings = `alias = { resolvers = ["127.0.0.1:${socket.address().port}"], min_interval = "1s", max_interval = "1s" }`;
  const resolver = { addresses, settings };
  socket.unref().on('message', (query, from) => {
    const nameEnd = query.indexOf(0, HEADER_OCTETS) + 1;
    const answers = (query.readUInt16BE(nameEnd) === TYPE_A && resolver.addresses) || [];
    // The query's id; a response with RD and RA; one question.
    const header = [query[0], query[1], 0x81, 0x80 | (resolver.addresses ? 0 : SERVFAIL), 0, 1, 0, answers.length, 0, 0, 0, 0];
    // A pointer to the question's name, type A, class IN, a TTL of 1 s, and four octets.
    const records = answers.flatMap((address) => [0xc0, HEADER_OCTETS, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4, ...address.split('.').map(Number)]);
    socket.send(Buffer.from([...header, ...query.subarray(HEADER_OCTETS, nameEnd + 4), ...records]), from.port, from.address);
  });
  return resolver;
}

/** Passes every query on to the name server on port 53 of `host`, and answers as a resolver. Returns its own address. */
export async function startForwarder(host) {
  const socket = createSocket('udp4').bind(0, '127.0.0.1');
  await once(socket, 'listening');
  const clients = new Map();
  socket.unref().on('message', (message, from) => {
    const id = message.readUInt16BE();
    if (from.address === host && from.port === 53) {
      message[3] |= RECURSION_AVAILABLE;
      socket.send(message, clients.get(id), '127.0.0.1');
    } else {
      clients.set(id, from.port);
      socket.send(message, 53, host);
    }
  });
  return `127.0.0.1:${socket.address().port}`;
}

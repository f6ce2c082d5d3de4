// Reads names below in-addr.arpa and ip6.arpa.

/** @param {string} name */
export const isReverse = (name) => /(^|\.)(in-addr|ip6)\.arpa\.$/i.test(name);

/**
 * The address that a reverse name stands for, or null.
 * @param {string} name
 */
export function addressOf(name) {
  const v4 = /^(\d+)\.(?:\d+[/-]\d+\.)?(\d+)\.(\d+)\.(\d+)\.in-addr\.arpa\.$/i.exec(name);
  if (v4) return v4.slice(1).reverse().join('.');
  if (!/^([\da-f]\.){32}ip6\.arpa\.$/i.test(name)) return null;
  const groups = name.split('.').slice(0, 32).reverse().join('').replace(/.{4}(?!$)/g, '$&:');
  return new URL(`http://[${groups}]`).hostname.slice(1, -1);
}

// Example data, and a tour of every page and dialog, for the accessibility test and for screenshots.

import { addRecord, click, complete, dropFile, editRecord, enter, open, shows } from './browser.js';
import { QUICK_DNSSEC, Server, startCluster, startRelay } from './server.js';

export const RECORDS = [
  ['@', 'A', '192.0.2.10'],
  ['@', 'MX', '10 mail.example.org.', '20 backup.example.net.'],
  ['@', 'TXT', '"v=spf1 mx -all"'],
  ['mail', 'A', '192.0.2.25'],
  ['staging', 'A', '192.0.2.77'],
  ['www', 'CNAME', 'example.org.'],
];

export const BROKEN_FILE = `$ORIGIN imported.example.
$TTL 3600
@     SOA   ns1.example.net. admin.example.org. 1 3600 600 86400 3600
@     NS    ns1.example.net.
www   A     192.0.2.300
mail  A     192.0.2.25
a     A     192.0.2.1
b     A     192.0.2.2
c     A     192.0.2.3
d     A     192.0.2.4
www.exmaple.org. A 192.0.2.5
@     MX    mail
`;

/** Makes the three edits that the screenshots show. */
export async function makeEdits(page) {
  await addRecord(page, 'api', 'AAAA', '2001:db8::443');
  await editRecord(page, 'mail A', { Values: '192.0.2.26', 'TTL in seconds': '300' });
  await click(page, 'Delete staging A');
}

/** Calls `stop(page, name)` on each page. */
export async function tour(stop) {
  await tourCluster(stop);
  // Apart from the cluster, whose other producers would take the zone's shard and never see its timers.
  const server = await Server.dev(QUICK_DNSSEC);
  await open(server, `${await server.shortLivedZone('signed.example.')}/dnssec`, async (page) => {
    await shows(page, 'Unsigned');
    await stop(page, 'unsigned');
    await page.getByRole('switch').click();
    await stop(page, 'sign');
    await complete(page, {}, 'Sign the zone');
    await shows(page, 'for your registrar');
    await stop(page, 'signed');
  }).finally(() => server.stop());
}

async function tourCluster(stop) {
  const relay = await startRelay();
  const nodes = await startCluster('auth.strategy = "token"\nworker.propagation_timeout = "5s"', relay);
  const [server] = nodes;
  const token = await server.token('operator', 'web', 'admin,member,reader');
  server.headers = { 'X-Auth-Token': token };
  const tab = (page, name) => click(page, name, 'link');
  await open(server, '/zones', async (page) => {
    const at = async (name, text) => {
      await shows(page, text);
      await stop(page, name);
    };
    // Shows the password form without a Keystone. The flows have a real one.
    await page.route('**/console/login', (route) => route.fulfill({ json: { strategy: 'keystone' } }));
    await page.reload();
    await at('password', 'Project domain');
    await click(page, 'Use a token instead');
    await at('token', 'prints one');
    await enter(page, { Token: token });
    await click(page, 'Sign in');
    await at('no-zones', 'No zones yet');
    await click(page, 'New zone');
    await at('new-zone', 'Contact email');
    await page.keyboard.press('Escape');
    await dropFile(page, 'db.imported', BROKEN_FILE);
    await at('import', 'Nothing was imported');

    const key = `"v=DKIM1; k=rsa; p=${'MIIBIjANBgkqhkiG9w0B'.repeat(9)}"`;
    const zone = await server.zone('example.org.', [...RECORDS, ['s1._domainkey', 'TXT', key]], { description: 'Company website and mail' });
    const other = await server.zone('shop.example.', [['www', 'A', '192.0.2.10']]);
    await server.zone('2.0.192.in-addr.arpa.');
    await tab(page.getByRole('banner'), 'Zones');
    await at('zones', 'shop.example.');
    await page.getByRole('searchbox').fill('www');
    await at('search', 'Matching records');
    await page.goto(`${server.console}#${zone}`);
    await makeEdits(page);
    await at('records', '3 changes not applied');
    await click(page, 'Edit @ MX');
    await at('editor', 'One per line');
    await page.keyboard.press('Escape');
    await server.upsert(zone, 'example.org.', [['mail', 'A', '192.0.2.99']]);
    await click(page, 'Review');
    await at('review', 'Apply 3 changes');
    await click(page, 'Apply 3 changes');
    await at('conflict', 'Keep theirs');
    await click(page, 'Use mine');
    await complete(page, {}, 'Apply 3 changes');
    await server.active(zone);
    await tab(page, 'History');
    await at('history', 'Roll back to this');
    await page.getByRole('button', { name: 'Roll back to this' }).first().click();
    await at('rollback', 'under a new serial');
    await page.keyboard.press('Escape');
    await tab(page, 'Update keys');
    await click(page, 'New key');
    await at('new-key', 'Key name');
    await click(page, 'Create key');
    await at('secret', 'Copy the secret now');
    await click(page, 'Done');
    await at('keys', '_acme-challenge.*');
    await tab(page, 'Settings');
    await at('settings', 'Delete this zone');

    relay.silent = true;
    await server.api('PATCH', other, { ttl: 600 });
    await nodes[2].stop();
    await page.goto(`${server.console}#${other}`);
    await shows(page, 'Error');
    await at('zone-error', 'does not answer');
    await tab(page, 'Status');
    await shows(page, 'Unreachable');
    await at('status', 'Zones in ERROR');
    await tab(page, 'API');
    await page.getByRole('searchbox').fill('post update_keys');
    await page.getByText('Lists zones').waitFor({ state: 'detached' });
    await page.locator('summary').click();
    await at('operation', 'Request body');
    await page.getByRole('searchbox').fill('recordsets');
    await at('reference', 'Creates a recordset');
    await page.goto(`${server.console}#/zones/00000000-0000-4000-8000-000000000000`);
    await at('missing', 'This zone does not exist');
    await page.keyboard.press('?');
    await at('shortcuts', 'Show this list');
    await server.stop();
    await page.goto(`${server.console}#/zones`);
    await at('unreachable', 'cannot be reached');
  }).finally(() => Promise.all(nodes.map((node) => node.stop())));
}

// A tour of every page and dialog, for the accessibility test and for screenshots.

import { addRecord, click, complete, dropFile, dropFiles, enter, open, shows, signIn } from './browser.js';
import { BROKEN_FILE, RECORDS, makeEdits, zoneFile } from './examples.js';
import { serveWithProvider } from './provider.js';
import { startResolver } from './resolver.js';
import { QUICK_DNSSEC, Server, startCluster, startRelay } from './server.js';

/** Calls `stop(page, name)` on each page. */
export async function tour(stop) {
  await tourCluster(stop);
  await tourTeam(stop);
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
    await signIn(page, { Token: token });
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
    await server.zone('xn--bcher-kva.example.');
    await tab(page.getByRole('banner'), 'Zones');
    await at('zones', 'shop.example.');
    await click(page, 'Select shop.example.', 'checkbox');
    await at('ticked-zone', 'Clone');
    await click(page, 'Select example.org.', 'checkbox');
    await click(page, 'Paste records');
    await enter(page, { Records: '@ TXT "v=spf1 include:spf.mail.example ~all"\nwebmail CNAME login' });
    await at('paste', 'Lines of a zone file');
    await click(page, 'Review');
    await at('plans', '2 zones planned');
    await page.goto(`${server.console}#/changes`);
    await at('changes', 'created the zone');
    await tab(page.getByRole('banner'), 'Zones');
    await shows(page, 'New zone');
    await page.getByRole('searchbox').fill('www');
    await at('search', 'Matching records');
    await page.getByRole('searchbox').fill('mail.example.org');
    await at('search-data', '20 backup.example.net.');
    await page.goto(`${server.console}#${zone}`);
    for (const label of ['mail A', 'www CNAME']) await click(page, `Select ${label}`, 'checkbox');
    await at('selection', '2 selected');
    await click(page, 'Set TTL');
    await at('set-ttl', 'Leave it empty');
    await page.keyboard.press('Escape');
    await click(page, 'Clear the selection');
    await click(page, 'Edit staging A');
    await enter(page.getByRole('dialog'), { Name: 'preview' });
    await at('rename', 'This renames');
    await page.keyboard.press('Escape');
    await makeEdits(page);
    await at('records', '3 changes not applied');
    await click(page, 'Edit @ MX');
    await at('editor', 'Mail server');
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
    await shows(page, 'Further name servers');
    await at('settings', 'Negative TTL');

    relay.silent = true;
    await server.api('PATCH', other, { ttl: 600 });
    await nodes[2].stop();
    await page.goto(`${server.console}#${other}`);
    await shows(page, 'Error');
    await at('zone-error', 'does not answer');
    await tab(page, 'Status');
    await shows(page, 'Unreachable');
    await shows(page, '1 hour ago');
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

/** One server with single sign-on and aliases, as a team would use it. */
async function tourTeam(stop) {
  const resolver = await startResolver(['192.0.2.7', '192.0.2.8']);
  const { server, stopProvider } = await serveWithProvider({ ada: ['dns-web-member', 'dns-shop-reader'] },
    `central.quotas.zones = 3\n${resolver.settings}`);
  server.headers = { 'X-Auth-Token': await server.token('operator', 'web', 'admin') };
  const zone = await server.zone('example.org.', RECORDS);
  const reverse = await server.zone('2.0.192.in-addr.arpa.', [['25', 'PTR', 'mail.example.org.']]);
  const rules = [{ zone_id: zone.replace('/zones/', ''), names: ['staging.example.org.', '*.staging.example.org.'], types: ['A', 'AAAA'] }];
  const deploy = await server.api('POST', '/tokens', { name: 'deploy', rules, networks: ['127.0.0.0/8'] });
  await open(server, zone, async (page) => {
    const dialog = page.getByRole('dialog');
    const at = async (name, text) => {
      await shows(page, text);
      await stop(page, name);
    };
    const go = (path) => page.goto(`${server.console}#${path}`);
    await at('single-sign-on', 'Use a token instead');
    await click(page, 'Sign in with single sign-on');
    await enter(page, { Account: 'ada' });
    await click(page, 'Log in');
    await at('project', 'To change it later');
    await enter(page, { Project: 'web' });
    await click(page, 'Continue');

    await click(page, 'Add record');
    await enter(dialog, { Type: 'TXT', Values: 'site-verification=4f1c' });
    await at('add-value', 'Your values are added');
    await enter(dialog, { Values: '', Type: 'CAA', Value: 'ca.example.net' });
    await at('caa', 'Flags');
    await click(dialog, 'Remove this value');
    await enter(dialog, { Name: '_sip._tcp', Type: 'SRV' });
    await click(dialog, 'Add a value');
    await at('srv', 'Weight');
    await enter(dialog, { Name: '@', Type: 'ALIAS', Values: 'app.example.net' });
    await at('new-alias', 'It replaces these addresses');
    await complete(page, {}, 'Add to changes');
    await click(page, 'Review');
    await complete(page, {}, 'Apply 2 changes');
    await at('alias', 'Resolved');
    resolver.addresses = null;
    await at('failing-alias', 'SERVFAIL');
    await go(reverse);
    await shows(page, '192.0.2.25');
    await page.locator('summary').click();
    await at('reverse', 'SOA and NS');

    await go('/import');
    await shows(page, 'Drop zone files here');
    await dropFiles(page, {
      'shop.example.zone': zoneFile('shop.example.', 'www A 192.0.2.10'),
      'example.org.zone': zoneFile('example.org.', '@ ALIAS app.example.net.', 'mail A 192.0.2.26', 'api A 192.0.2.30'),
      'db.imported': BROKEN_FILE,
    });
    await at('files', 'db.imported has 2 errors');
    await click(page, 'Review example.org.zone');
    await at('apply', 'Leave alone');
    await page.keyboard.press('Escape');

    await go('/tokens');
    await click(page, 'New token');
    for (const rule of [{ 'May change': 'acme' }, { 'May change': 'some', Names: 'www', Types: 'CNAME' }]) {
      await click(dialog, 'Add a zone');
      await enter(dialog.getByRole('group', { name: 'Rule', exact: true }).last(), { Zone: 'example.org', ...rule });
    }
    await enter(dialog, { Name: 'certbot', 'Days until it expires': '90' });
    await at('new-token', 'reads them whole');
    await click(dialog, 'Create token');
    await page.getByText('clouds.yaml for').click();
    await page.getByText(/auth_url: "http\S+\/identity\/v3".*application_credential_secret: "\S{32,}"/s).waitFor();
    await at('token-secret', 'Copy the token now');
    await click(page, 'Done');
    await at('tokens', 'in 90 days');

    await click(page, 'Sign out');
    await click(page, 'Use a token instead');
    await signIn(page, { Token: deploy.token });
    await click(page, 'example.org.', 'link');
    await addRecord(page, 'next.staging', 'A', '192.0.2.78');
    await at('narrow', 'Your token may change');
    await server.api('DELETE', `/tokens/${deploy.id}`);
    await click(page, 'Use a token instead');
    await signIn(page, { Token: server.headers['X-Auth-Token'] });
    await at('hand-over', 'left edits in this tab');
    await click(page, 'Discard them');
    await go('/quotas');
    await at('quotas', 'Reached');
    await click(page, 'Change limits');
    await at('limits', 'Quotas of web');
  }).finally(() => Promise.all([server.stop(), stopProvider()]));
}

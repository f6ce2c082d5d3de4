// Finding, creating, importing, exporting, signing and deleting zones, and their update keys.

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { MARKUP, click, clipboard, complete, downloaded, dropFile, enter, open, row, shows } from '../support/browser.js';
import { BROKEN_FILE } from '../support/examples.js';
import { QUICK_DNSSEC, Server, eventually, newFolder, run } from '../support/server.js';

export function zoneTests() {
  let server;
  before(async () => (server = await Server.dev(QUICK_DNSSEC)));
  after(() => server.stop());

  test('search finds zones, names and addresses, and survives a reload', async () => {
    await server.zone('alpha.example.', [['intranet', 'A', '192.0.2.41']]);
    await server.zone('beta.example.');
    await open(server, '/zones', async (page) => {
      await shows(page, 'beta.example.');
      await page.getByRole('searchbox').fill('alp');
      await row(page, 'beta.example.').waitFor({ state: 'detached' });
      await page.reload();
      await shows(page, /^1 zone$/);
      await page.getByRole('searchbox').fill('eta');
      await shows(page, 'beta.example.');
      await page.getByRole('searchbox').fill('192.0.2.41');
      await click(page, 'intranet.alpha.example.', 'link');
      await shows(page, /^1 recordset$/);
      await shows(row(page, 'intranet'), '192.0.2.41');
    });
  });

  test('a list that the server sheds is retried, and then offers to try again', async () => {
    await server.zone('busy.example.');
    await open(server, '/api', async (page) => {
      let refusals = 1;
      await page.route('**/v2/zones?*sort_key=*', (route) =>
        (refusals-- > 0 ? route.fulfill({ status: 429, headers: { 'Retry-After': '1' }, json: {} }) : route.fallback()));
      await click(page.getByRole('banner'), 'Zones', 'link');
      await shows(page, 'busy.example.');
      refusals = 3;
      await page.getByRole('searchbox').fill('*usy*');
      await shows(page.getByRole('alert'), 'The server is busy');
      await click(page, 'Try again');
      await shows(page, /^1 zone$/);
    });
  });

  test('creating refuses a malformed name, and converts an international name', () => open(server, '/zones', async (page) => {
    await click(page, 'New zone');
    await enter(page, { Name: 'not a name', 'Contact email': 'a@example.org' });
    await click(page, 'Create zone');
    await shows(page.getByRole('alert'), 'not a name');
    await complete(page, { Name: 'bücher.example' }, 'Create zone');
    await server.resolves('xn--bcher-kva.example', 'NS', 'ns1.ordain.test.');
  }));

  test('a secondary zone follows its master and cannot be edited', async (t) => {
    const master = await Server.dev();
    t.after(() => master.stop());
    await master.zone('copy.example.', [['www', 'A', '192.0.2.8']]);
    await open(server, '/zones', async (page) => {
      await click(page, 'New zone');
      await complete(page, { Name: 'copy.example', Type: 'SECONDARY', Masters: `127.0.0.1:${master.dnsPort}` }, 'Create zone');
      await shows(row(page, 'www'), '192.0.2.8');
      assert.equal(await page.getByRole('button', { name: /Add record|Edit/ }).count(), 0);
      await server.resolves('www.copy.example', 'A', '192.0.2.8');
    });
  });

  test('a dropped file shows its errors at their lines, imports once corrected, and exports', () => open(server, '/zones', async (page) => {
    await shows(page, 'New zone');
    await dropFile(page, 'db.imported', BROKEN_FILE.replace('192.0.2.300', `"${MARKUP}"`));
    await shows(page, 'db.imported has 2 errors');
    assert.ok((await page.locator('[data-line="5"] code').innerText()).includes(MARKUP));
    assert.match(await page.locator('[data-line="5"] p').innerText(), /^Error: .*<img src=x/);
    await shows(page.locator('[data-line="11"]'), 'outside the zone');
    await shows(page.locator('[data-line="12"]'), 'Error: ');
    assert.deepEqual(await server.dig('imported.example', 'SOA'), []);

    const corrected = BROKEN_FILE.replace('.300', '.30').replace('MX    mail', 'MX 10 mail');
    await page.locator('input[type=file]').setInputFiles({ name: 'db.imported', mimeType: 'text/plain', buffer: Buffer.from(corrected) });
    await click(page, 'Open the zone', 'link');
    await server.resolves('www.imported.example', 'A', '192.0.2.30');

    const [download] = await Promise.all([page.waitForEvent('download'), click(page, 'Export')]);
    assert.equal(download.suggestedFilename(), 'imported.example.zone');
    assert.match(await downloaded(download), /^www\.imported\.example\.\s.*A\s+192\.0\.2\.30$/m);
  }));

  test('the certbot snippet has a key that updates the zone, until it is deleted', async () => {
    await open(server, `${await server.zone('keys.example.')}/keys`, async (page) => {
      await click(page, 'New key');
      await click(page, 'Create key');
      await click(page.getByRole('figure', { name: 'rfc2136.ini' }), 'Copy');
      await shows(page, 'Copied');
      const ini = Object.fromEntries((await clipboard(page)).split('\n').map((line) => line.replace('dns_rfc2136_', '').split(' = ')));
      assert.deepEqual([ini.server, Number(ini.port)], ['127.0.0.1', server.dnsPort]);
      const update = (name) => {
        const script = join(newFolder(), 'update');
        writeFileSync(script, `server ${ini.server} ${ini.port}\nzone keys.example.\nupdate add ${name} 60 TXT token\nsend\n`);
        return run('nsupdate', ['-y', `${ini.algorithm.toLowerCase()}:${ini.name}:${ini.secret}`, script]);
      };
      await update('_acme-challenge.keys.example.');
      await server.resolves('_acme-challenge.keys.example', 'TXT', '"token"');
      await assert.rejects(update('www.keys.example.'), /REFUSED/);
      await run('sh', ['-c', await page.getByRole('figure', { name: 'Or use nsupdate' }).locator('pre').innerText()]);
      await server.resolves('_acme-challenge.keys.example', 'TXT', '"token"', '"test"');
      await click(page, 'Done');
      await click(page, 'Delete certbot');
      await complete(page, {}, 'Delete key');
      await shows(page, 'No update keys');
      await assert.rejects(update('_acme-challenge.www.keys.example.'), /NOTAUTH/);
    });
  });

  test('a new key shows an update that it may make, and certbot only if it may answer a challenge', async () => {
    const office = await server.zone('office.example.');
    const reverse = await server.zone('2.0.192.in-addr.arpa.');
    for (const [zone, key, names, types, record, domain] of [
      [office, 'one', 'office', 'A, AAAA', ['office.office.example', 'A', '192.0.2.1']],
      [office, 'below', '*.lan', 'AAAA', ['test.lan.office.example', 'AAAA', '2001:db8::1']],
      [office, 'prefix', 'pc-*', '', ['pc-test.office.example', 'TXT', '"test"']],
      [office, 'www', '_acme-challenge.www', 'TXT', ['_acme-challenge.www.office.example', 'TXT', '"test"'], 'www.office.example'],
      [reverse, 'pointers', '', 'PTR', ['1.2.0.192.in-addr.arpa', 'PTR', 'www.example.net.']],
    ]) {
      await open(server, `${zone}/keys`, async (page) => {
        await click(page, 'New key');
        await complete(page, { 'Key name': key, 'Names it may change': names, 'Types it may change': types }, 'Create key');
        await run('sh', ['-c', await page.getByRole('figure', { name: 'nsupdate' }).locator('pre').innerText()]);
        await server.resolves(...record);
        assert.equal(/certbot certonly.*? -d '(.*?)'/s.exec(await page.getByRole('dialog').innerText())?.[1], domain);
      });
    }
  });

  test('a new key takes the secret of a key in another zone', async () => {
    const [first, second] = [await server.zone('first-key.example.'), await server.zone('second-key.example.')];
    let secret;
    await open(server, `${first}/keys`, async (page) => {
      await click(page, 'New key');
      await click(page, 'Create key');
      await click(page.getByRole('figure', { name: 'rfc2136.ini' }), 'Copy');
      await shows(page, 'Copied');
      [, secret] = (await clipboard(page)).match(/secret = (.*)/);
    });
    await open(server, `${second}/keys`, async (page) => {
      await click(page, 'New key');
      await page.getByLabel('Same secret as in zone').fill('none.example');
      await click(page, 'Create key');
      await shows(page, 'This project has no zone none.example with a key certbot.');
      await complete(page, { 'Same secret as in zone': 'first-key.example' }, 'Create key');
      await page.getByRole('button', { name: 'Delete certbot' }).waitFor();
    });
    const script = join(newFolder(), 'update');
    writeFileSync(script, `server 127.0.0.1 ${server.dnsPort}\nupdate add _acme-challenge.second-key.example. 60 TXT token\nsend\n`);
    await run('nsupdate', ['-y', `hmac-sha256:certbot:${secret}`, script]);
    await server.resolves('_acme-challenge.second-key.example', 'TXT', '"token"');
  });

  test('the DNSSEC switch signs the zone, gives the DS record of its key, rolls it and unsigns', async () => {
    await open(server, `${await server.shortLivedZone('signed.example.')}/dnssec`, async (page) => {
      await page.getByRole('switch', { checked: false }).click();
      await complete(page, { Algorithm: 'ed25519' }, 'Sign the zone');
      await click(page.getByRole('figure', { name: 'DS record' }), 'Copy');
      await shows(page, 'Copied');
      const [, tag] = /^signed\.example\. IN DS (\d+) 15 2 [0-9A-F]{64}$/i.exec(await clipboard(page));
      assert.match((await server.dig('signed.example', 'DNSKEY', '+rrcomments')).join(), new RegExp(`key id = ${tag}\\b`));
      const shown = (name) => page.getByRole('figure', { name, exact: true }).locator('pre').textContent();
      const fields = await Promise.all(['Key tag', 'Algorithm', 'Digest type', 'Digest'].map(shown));
      assert.equal(`signed.example. IN DS ${fields.join(' ')}`, await clipboard(page));
      assert.deepEqual(await server.dig('signed.example', 'DNSKEY'), [await shown('DNSKEY')]);
      assert.match((await server.dig('www.signed.example', 'A', '+dnssec')).join(), /A 15 3 1 /);
      await click(page, 'The DS record is in place');
      await complete(page, {}, 'Confirm');

      await click(page, 'Roll over');
      await complete(page, {}, 'Start rollover');
      await shows(page, 'Replace the DS record');
      assert.equal((await server.dig('signed.example', 'DNSKEY')).length, 2);
      await click(page, 'The DS record is in place');
      await complete(page, {}, 'Confirm');
      await row(page, new RegExp(`^${tag}CSK`)).waitFor({ state: 'detached' });

      await page.getByRole('switch', { checked: true }).click();
      await complete(page, {}, 'Switch off');
      await click(page, 'The DS record is removed');
      await complete(page, {}, 'Confirm');
      await shows(page, 'Unsigned');
      await server.resolves('signed.example', 'DNSKEY');
      await click(page, 'History', 'link');
      await shows(page, 'DNSSEC: switched off');
    });
  });

  test('settings show a conflict instead of overwriting, and deletion needs the name', async () => {
    const zone = await server.zone('gone.example.');
    await open(server, `${zone}/settings`, async (page) => {
      await enter(page, { 'Contact email': 'mine@example.org' });
      await server.api('PATCH', zone, { email: 'theirs@example.org', ttl: 77 });
      await click(page, 'Save');
      await shows(page, 'Conflict: someone else changed the contact email to “theirs@example.org”');
      assert.equal((await server.api('GET', zone)).email, 'theirs@example.org');
      await click(page, 'Save');
      await eventually(async () => assert.match((await server.dig('gone.example', 'SOA'))[0], / mine\.example\.org\. /));
      await eventually(async () => assert.equal(await page.getByLabel('Default TTL').inputValue(), '77'));

      await click(page, 'Delete…');
      await enter(page, { 'Type the zone’s name to confirm': 'other.example' });
      await click(page, 'Delete zone');
      await shows(page, 'not this zone’s name');
      await complete(page, { 'Type the zone’s name to confirm': 'gone.example' }, 'Delete zone');
      await server.resolves('gone.example', 'SOA');
    });
  });

  test('deleting a zone names the records that depend on it', async () => {
    const zone = await server.zone('corp.example.', [['mail', 'A', '192.0.2.25']]);
    await server.zone('brand.example.', [['@', 'MX', '10 mail.corp.example.']]);
    await open(server, `${zone}/settings`, async (page) => {
      await click(page, 'Delete…');
      await shows(page.getByRole('dialog'), 'brand.example. MX 10 mail.corp.example.');
      await click(page, 'Cancel');
      await page.route('**/dependents', (route) => route.abort());
      await click(page, 'Delete…');
      await shows(page, 'that depend on this zone has failed');
      await complete(page, { 'Type the zone’s name to confirm': 'corp.example' }, 'Delete zone');
      await server.resolves('corp.example', 'SOA');
    });
  });

  test('an incomplete check says so on the zone’s page, in a review and before a deletion', async () => {
    const warning = { code: 'check_incomplete', name: 'bound.example.', type: 'SOA', record: null, harm: 'the check met a bound', correction: 'repeat it' };
    await open(server, '/api', async (page) => {
      await page.route('**/warnings', (route) => route.fulfill({ json: { warnings: [warning], marker: null } }));
      await page.route('**/changesets', (route) => route.fulfill({ json: { warnings: [warning] } }));
      await page.route('**/dependents', (route) => route.fulfill({ json: { dependents: [], total: 0, incomplete: true } }));
      await page.goto(`${server.console}#${await server.zone('bound.example.', [['www', 'A', '192.0.2.1']])}`);
      await shows(page, 'The check of the records is incomplete');
      await click(page, 'Delete www A');
      await click(page, 'Review');
      await shows(page.getByRole('dialog'), 'The check met a bound');
      await click(page, 'Keep editing');
      await click(page, 'Settings', 'link');
      await click(page, 'Delete…');
      await shows(page.getByRole('dialog'), 'depend on this zone is incomplete');
    });
  });

  test('deleting a zone whose DS record was offered warns, and undeleting brings back its key', async () => {
    const zone = await server.shortLivedZone('back.example.');
    await server.api('PUT', `${zone}/dnssec`, { enabled: true });
    await eventually(async () => assert.ok((await server.api('GET', `${zone}/dnssec`)).ds_was_offered));
    const keys = await server.dig('back.example', 'DNSKEY');
    await open(server, `${zone}/settings`, async (page) => {
      await click(page, 'Delete…');
      await shows(page, 'its parent may have its DS record');
      await complete(page, { 'Type the zone’s name to confirm': 'back.example' }, 'Delete zone');
      await server.resolves('back.example', 'SOA');
      await click(page, 'Deleted zones', 'link');
      await click(page, 'Undelete back.example.');
      await complete(page, {}, 'Undelete zone');
      await server.resolves('back.example', 'DNSKEY', ...keys);
    });
  });

  test('undeleting a zone says that its update keys work again, and they do', async () => {
    const zone = await server.zone('return.example.');
    const { secret } = await server.api('POST', `${zone}/update_keys`, { name: 'returning' });
    await server.api('DELETE', zone);
    await open(server, '/deleted', async (page) => {
      await click(page, 'Undelete return.example.');
      await shows(page.getByRole('dialog'), 'Its update keys work again');
      await complete(page, {}, 'Undelete zone');
    });
    await server.active(zone);
    const script = join(newFolder(), 'update');
    writeFileSync(script, `server 127.0.0.1 ${server.dnsPort}\nzone return.example.\nupdate add www.return.example. 60 A 192.0.2.1\nsend\n`);
    await run('nsupdate', ['-y', `hmac-sha256:returning:${secret}`, script]);
    await server.resolves('www.return.example', 'A', '192.0.2.1');
  });
}

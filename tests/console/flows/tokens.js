// The Tokens page, and what the console offers to readers, to tokens with rules and in shared zones.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { MARKUP, addRecord, applyDraft, click, complete, dropFile, enter, open, refuses, row, shows, signIn, texts } from '../support/browser.js';
import { zoneFile } from '../support/examples.js';
import { Server, eventually } from '../support/server.js';

/** The names of the buttons in the page's content. */
const buttons = (page) => page.locator('main button:visible').evaluateAll((all) => all.map((one) => one.ariaLabel ?? one.textContent));
const offers = (page, ...names) => eventually(async () => assert.deepEqual(await buttons(page), names));

export function tokenTests() {
  let server;
  before(async () => {
    server = await Server.serve('auth.strategy = "token"\ncentral.quotas.zones = 20');
    server.headers = { 'X-Auth-Token': await server.token('owner', 'web', 'member') };
  });
  after(() => server.stop());
  const newToken = (name, fields) => server.api('POST', '/tokens', { name, ...fields });
  const as = (Token, path, steps) => open(server, path, async (page) => {
    await signIn(page, { Token: Token ?? server.headers['X-Auth-Token'] });
    await steps(page);
  });

  test('the form makes a token with roles, an expiry, networks and rules of each kind', async () => {
    const [first, second] = [await server.zone('rules.example.'), await server.zone('xn--bcher-kva.example.')];
    await as(null, '/tokens', async (page) => {
      await click(page, 'New token');
      const dialog = page.getByRole('dialog');
      const rules = [
        { Zone: 'rules.example', 'May change': 'some', Names: '@, www *.dev', Types: 'a, aaaa' },
        { Zone: 'rules.example.', 'May change': 'acme' },
        { Zone: 'bücher.example', 'May change': 'read' },
        { Zone: 'removed.example' },
      ];
      for (const rule of rules) {
        await click(dialog, 'Add a zone');
        await enter(dialog.getByRole('group', { name: 'Rule', exact: true }).last(), rule);
      }
      await refuses(page, { Name: MARKUP, 'Days until it expires': '30' }, 'Create token', 'This project has no zone removed.example');
      await dialog.getByRole('button', { name: 'Remove this rule' }).last().click();
      await refuses(page, { Networks: 'nowhere' }, 'Create token', /^'nowhere' in networks is not a CIDR block/);
      await complete(page, { Networks: '127.0.0.0/8, 192.0.2.0/24' }, 'Create token');
      const secret = await dialog.locator('pre').innerText();
      await click(page, 'Done');

      const { tokens: [token] } = await server.api('GET', `/tokens?name=${encodeURIComponent(MARKUP)}`);
      const [one, other] = [first, second].map((path) => path.replace('/zones/', ''));
      assert.deepEqual([token.roles, token.networks, token.rules], [['member', 'reader'], ['127.0.0.0/8', '192.0.2.0/24'], [
        { zone_id: one, names: ['rules.example.', 'www.rules.example.', '*.dev.rules.example.'], types: ['A', 'AAAA'] },
        { zone_id: one, names: ['_acme-challenge.*'], types: ['TXT'] },
        { zone_id: other, names: null, types: [] },
      ]]);
      for (const text of ['bücher.example. read only', 'TXT records at _acme-challenge.*', 'in 30 days', 'Never']) await shows(row(page, MARKUP), text);
      assert.ok(!(await page.content()).includes(secret));

      assert.equal((await fetch(`${server.url}/v2/zones`, { headers: { 'X-Auth-Token': secret } })).status, 200);
      await server.api('DELETE', second);
      await eventually(async () => {
        await page.reload();
        const text = await row(page, MARKUP).innerText();
        assert.deepEqual([text.includes('A zone that is gone'), text.includes('Never')], [true, false]);
      });
    });
  });

  test('the form refuses a rule that opens nothing or everything by accident, no role, and a name in use', async () => {
    await server.zone('refused.example.');
    await newToken('taken');
    await as(null, '/tokens', async (page) => {
      await click(page, 'New token');
      await click(page, 'Add a zone');
      await refuses(page, { Name: 'taken', Zone: 'refused.example', 'May change': 'some' }, 'Create token', 'Enter the names or types');
      await refuses(page, { Names: 'www.other.example.' }, 'Create token', 'is not in the zone refused.example.');
      await refuses(page, { Names: 'www' }, 'Create token', 'has a token of this name');
      assert.deepEqual(await texts(page.getByLabel('Role', { exact: true }), 'option'), ['reader: reads', 'member: reads and changes']);
    });
    await as(await server.token('auditor', 'web', 'member,audit'), '/tokens', async (page) => {
      await click(page, 'New token');
      await page.getByRole('checkbox', { name: 'audit' }).uncheck();
      await refuses(page, { Name: 'none', Role: '' }, 'Create token', 'Choose at least one role');
    });
  });

  test('revoking a token names its keys in all projects and in deleted zones, and ends them unless they are kept', async () => {
    const holder = (token, headers) => Object.assign(Object.create(server), { headers: { 'X-Auth-Token': token, ...headers } });
    const secret = await server.token('root', 'web', 'admin');
    const admin = holder(secret, { 'X-Auth-All-Projects': 'true' });
    const tokenOf = async (name) => (await admin.api('POST', '/tokens', { name, roles: ['admin'] })).token;
    const [leaver, stayer] = [await tokenOf('leaver'), await tokenOf('stayer')];
    const abroad = holder(leaver, { 'X-Auth-Sudo-Project-ID': 'abroad' });
    const [zone, gone, far] = [await server.zone('leaving.example.'), await server.zone('gone.example.'), await abroad.zone('far.example.')];
    await holder(leaver).api('POST', `${gone}/update_keys`, { name: 'laptop' });
    await abroad.api('POST', `${far}/update_keys`, { name: 'phone' });
    await holder(stayer).api('POST', `${zone}/update_keys`, { name: 'robot' });
    await server.api('DELETE', gone);
    await as(secret, '/tokens', async (page) => {
      await click(page, 'Revoke leaver');
      for (const text of ['laptop in the deleted zone gone.example.', 'phone in far.example.']) await shows(page.getByRole('dialog'), text);
      await complete(page, {}, 'Revoke token');
      await click(page, 'Revoke stayer');
      await page.getByLabel('Keep the keys working').check();
      await complete(page, {}, 'Revoke token');
      await shows(page, 'Revoked stayer');
    });
    const { update_keys: left } = await admin.api('GET', '/update_keys?deleted_zones=true');
    assert.deepEqual(left.map(({ name }) => name), ['robot']);
  });

  test('renewing a token keeps its limits', async () => {
    const rules = [{ zone_id: (await server.zone('renewed.example.')).replace('/zones/', ''), names: null, types: ['TXT'] }];
    const end = Date.now() + 3000;
    await newToken('ending', { rules, networks: ['192.0.2.0/24'], expires_at: new Date(end).toISOString().slice(0, 19) });
    await eventually(() => assert.ok(Date.now() > end));
    await as(null, '/tokens', async (page) => {
      await click(page, 'Renew ending');
      await complete(page, { 'Days until it expires': '30' }, 'Renew token');
      await click(page, 'Done');
      await shows(row(page, 'ending'), 'in 30 days');
    });
    const { tokens } = await server.api('GET', '/tokens?name=ending');
    assert.deepEqual(tokens.map((token) => [token.rules, token.networks]), [[rules, ['192.0.2.0/24']]]);
  });

  test('a reader sees no control that would be refused, and is told why', async () => {
    const zone = await server.zone('read.example.', [['www', 'A', '192.0.2.1']]);
    await server.upsert(zone, 'read.example.', [['www', 'A', '192.0.2.2']]);
    await newToken('listed');
    await as(await server.token('viewer', 'web', 'reader'), '/zones', async (page) => {
      await shows(page, 'read.example.');
      await shows(page, 'Your token may not create zones');
      await offers(page);
      assert.equal(await page.getByRole('link', { name: /Import|Deleted zones|Status/ }).count(), 0);
      await click(page, 'read.example.', 'link');
      await shows(page, '192.0.2.2');
      await shows(page, 'Your token may not change the records of this zone');
      assert.equal(await page.getByRole('link', { name: 'Apply a file' }).count(), 0);
      await offers(page);
      for (const [tab, text] of [['History', 'Current'], ['DNSSEC', 'Unsigned']]) {
        await click(page, tab, 'link');
        await shows(page, text);
        await offers(page);
      }
      await click(page, 'Settings', 'link');
      await shows(page, 'Negative TTL');
      await shows(page, 'Your token may not change the settings of this zone');
      await offers(page, 'Check again', 'Copy');
      assert.equal(await page.locator('input:enabled').count(), 0);
      await click(page, 'Tokens', 'link');
      await shows(page, 'listed');
      await shows(page, 'Your token may not create or renew tokens');
      await offers(page);
    });
  });

  test('a token with rules sees its zone, and is offered only its names and types', async () => {
    await server.zone('hidden.example.');
    const records = [['www', 'A', '192.0.2.1'], ['app.dev', 'A', '192.0.2.2'], ['app.dev', 'TXT', '"note"']];
    const zone = await server.zone('narrow.example.', records);
    const rules = [{ zone_id: zone.replace('/zones/', ''), names: ['*.dev.narrow.example.'], types: ['A', 'AAAA'] }];
    await as((await newToken('narrow', { rules })).token, '/zones', async (page) => {
      await shows(page, /^1 zone$/);
      await offers(page);
      assert.deepEqual(await texts(page, 'header nav a, .toolbar a'), ['Zones', 'Changes', 'API']);
      await click(page, 'narrow.example.', 'link');
      await shows(page, 'Your token may change A, AAAA records at *.dev.narrow.example.');
      await offers(page, 'Paste records', 'Add record', 'Edit app.dev A', 'Delete app.dev A');
      assert.deepEqual(await texts(page, '.tabs a'), ['Records', 'History']);
      assert.equal(await page.getByRole('checkbox').count(), 1);
      await click(page, 'Select app.dev A', 'checkbox');
      await click(page, 'Select all');
      await page.locator('.bulk [aria-busy]').waitFor({ state: 'detached' });
      await shows(page, '1 selected');
      await click(page, 'Clear the selection');
      await click(page, 'Edit app.dev A');
      await refuses(page, { Name: 'app' }, 'Add to changes', 'do not cover A records at app.narrow.example.');
      await click(page, 'Cancel');
      await page.locator('dialog').waitFor({ state: 'detached' });
      await click(page, 'Add record');
      assert.deepEqual(await texts(page.getByRole('dialog'), 'option'), ['A', 'AAAA']);
      await refuses(page, { Name: 'mail', Values: '192.0.2.3' }, 'Add to changes', 'do not cover A records at mail.narrow.example.');
      await complete(page, { Name: 'new.dev' }, 'Add to changes');
      await applyDraft(page, 'Apply 1 change');
      await server.resolves('new.dev.narrow.example', 'A', '192.0.2.3');
      await click(page, 'History', 'link');
      await shows(page, 'narrow (token) added new.dev A');
      await offers(page, 'Paste records', 'Undo');
    });
  });

  test('a token with rules applies a file once the names outside them are left alone', async () => {
    const zone = await server.zone('part.example.', [['www', 'A', '192.0.2.1'], ['mail', 'A', '192.0.2.2']]);
    const rules = [{ zone_id: zone.replace('/zones/', ''), names: ['app.part.example.'] }];
    await as((await newToken('part', { rules })).token, zone, async (page) => {
      await shows(page, 'Add record');
      await dropFile(page, 'part.zone', zoneFile('part.example.', 'www A 192.0.2.9', 'app A 192.0.2.4'));
      await refuses(page, {}, 'Apply 3 changes', /Nothing was applied.*Line 5, www\.part\.example\. A: /s);
      await page.getByLabel('Keep recordsets that the file lacks').check();
      await enter(page, { 'Leave alone': 'www' });
      await page.keyboard.press('Tab');
      await complete(page, {}, 'Apply 1 change');
      await server.resolves('app.part.example', 'A', '192.0.2.4');
      await server.resolves('www.part.example', 'A', '192.0.2.1');
      await server.resolves('mail.part.example', 'A', '192.0.2.2');
    });
  });

  test('a token made through the API is not offered new tokens, and one for other networks is told why', async () => {
    const [far, near] = [await newToken('far', { networks: ['192.0.2.0/24'] }), await newToken('near')];
    await as(far.token, '/tokens', async (page) => {
      await shows(page.getByRole('alert'), 'may not be used from 127.0.0.1');
      await signIn(page, { Token: near.token });
      await shows(row(page, 'far'), 'The whole project');
      assert.ok(!(await buttons(page)).includes('New token'));
    });
  });

  test('in a shared zone, a project is offered only its own recordsets, and a refusal says why', async () => {
    const zone = await server.zone('shared.example.', [['www', 'A', '192.0.2.1']]);
    await server.api('POST', `${zone}/shares`, { target_project_id: 'guest' });
    await as(await server.token('guest', 'guest', 'member'), zone, async (page) => {
      await addRecord(page, 'own', 'A', '192.0.2.2');
      await applyDraft(page, 'Apply 1 change');
      await offers(page, 'Paste records', 'Clone', 'Add record', 'Edit own A', 'Delete own A');
      await click(page, 'Add record');
      await refuses(page, { Name: 'www', Values: '192.0.2.3' }, 'Add to changes', 'only shared with your project');
      await click(page, 'Cancel');
      await dropFile(page, 'shared.zone', zoneFile('shared.example.', 'www A 192.0.2.9', 'own A 192.0.2.2'));
      await shows(page, 'only in 1 recordset of other projects');
    });
  });

  test('another project’s zone is marked, and is selected only by its own tick', async () => {
    await server.api('POST', `${await server.zone('lent.example.')}/shares`, { target_project_id: 'partner' });
    const token = await server.token('partner', 'partner', 'member');
    const partner = Object.assign(Object.create(server), { headers: { 'X-Auth-Token': token } });
    for (const name of ['first.example.', 'second.example.', '113.0.203.in-addr.arpa.']) await partner.zone(name);
    await as(token, '/zones', async (page) => {
      await shows(row(page, 'lent.example.'), 'Other project');
      assert.equal(await page.getByText('Other project', { exact: true }).count(), 1);
      await click(page, 'Select first.example.', 'checkbox');
      await click(page, 'Select all');
      await shows(page, 'Left out 1 zone of other projects and 1 reverse zone');
      await page.setViewportSize({ width: 390, height: 800 });
      const toast = await page.locator('.toast').last().boundingBox();
      const bar = await page.locator('.bulk').boundingBox();
      assert.ok(toast.y + toast.height <= bar.y || toast.y >= bar.y + bar.height, 'the toast leaves the buttons free');
      await shows(page, '2 selected');
      await click(page, 'Select lent.example.', 'checkbox');
      await click(page, 'Select all');
      await shows(page, '3 selected');
      await click(page, 'lent.example.', 'link');
      await shows(page, 'Project web');
    });
  });

  test('a replacement marks and leaves out other projects’ zones, and an undo names the zones that it skips', async () => {
    const token = await server.token('operator', 'operations', 'admin');
    const admin = Object.assign(Object.create(server), { headers: { 'X-Auth-Token': token } });
    await admin.zone('ours.example.', [['www', 'A', '198.51.100.1']]);
    await server.zone('theirs.example.', [['www', 'A', '198.51.100.1']]);
    await as(token, '/zones?q=198.51.100.1', async (page) => {
      const apply = async (zones) => {
        await click(page, `Apply to ${zones}`);
        await shows(page, `${zones} applied`);
        await click(page, 'Done');
      };
      await click(page, 'All projects', 'checkbox');
      await shows(row(page, 'www.theirs.example.'), 'Other project');
      await shows(page, 'A replacement leaves out 1 zone of other projects');
      await click(page, 'Replace everywhere');
      await enter(page, { 'Replace it with': '198.51.100.2' });
      await click(page, 'Review');
      await apply('1 zone');
      await server.resolves('www.ours.example', 'A', '198.51.100.2');
      await server.resolves('www.theirs.example', 'A', '198.51.100.1');

      const changes = (name) => [{ op: 'create', name: `new.${name}`, type: 'A', records: ['192.0.2.1'] }];
      admin.headers['X-Auth-All-Projects'] = 'true';
      for (const name of ['ours.example.', 'theirs.example.']) {
        const { zones: [zone] } = await admin.api('GET', `/zones?name=${name}`);
        await admin.api('POST', `/zones/${zone.id}/changesets?edit_id=0123456789ab000`, { changes: changes(name) });
      }
      await click(page, 'All projects', 'checkbox');
      await click(page, 'Changes', 'link');
      await click(page.locator('.history > li', { hasText: '0123456789ab000' }), 'Undo');
      await shows(page.getByRole('dialog'), 'theirs.example. is skipped, because it belongs to another project');
      await apply('1 zone');
      await server.resolves('new.ours.example', 'A');
      await server.resolves('new.theirs.example', 'A', '192.0.2.1');
    });
  });

  test('when the token is revoked, the draft and an open dialog stay for the same user, and another user is asked', async () => {
    const zone = await server.zone('resume.example.');
    let token = await newToken('ada');
    const replaceToken = async (page, name) => {
      await server.api('DELETE', `/tokens/${token.id}`);
      await shows(page, 'Your session has ended');
      token = await newToken(name);
      await signIn(page, { Token: token.token });
    };
    await as(token.token, zone, async (page) => {
      await addRecord(page, 'www', 'A', '192.0.2.1');
      await click(page, 'Add record');
      await enter(page.getByRole('dialog'), { Name: 'note', Type: 'TXT', Values: MARKUP });
      await replaceToken(page, 'ada');
      assert.equal(await page.getByLabel('Values').inputValue(), MARKUP);
      await replaceToken(page, 'ada-new');
      await shows(page, 'ada (token) left edits in this tab');
      await click(page, 'Take them over');
      await complete(page, {}, 'Add to changes');
      await applyDraft(page, 'Apply 2 changes');
      await server.resolves('note.resume.example', 'TXT', `"${MARKUP}"`);

      await click(page, 'Delete www A');
      await replaceToken(page, 'bob');
      await click(page, 'Discard them');
      await offers(page, 'Paste records', 'Clone', 'Export', 'Add record', 'Edit note TXT', 'Delete note TXT', 'Edit www A', 'Delete www A');
    });
  });
}

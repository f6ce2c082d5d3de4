// A zone's SOA timers and name servers, and the quotas of a project.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { click, complete, enter, open, refuses, row, shows, signIn } from '../support/browser.js';
import { Server, eventually } from '../support/server.js';

export function settingsTests() {
  let server, admin, member;
  before(async () => {
    server = await Server.serve('auth.strategy = "token"\ncentral.quotas.zones = 3');
    [admin, member] = [await server.token('operator', 'ops', 'admin'), await server.token('owner', 'web', 'member')];
    server.headers = { 'X-Auth-Token': member };
  });
  after(() => server.stop());

  test('an owner sets the SOA timers within their bounds', async () => {
    await open(server, `${await server.zone('timers.example.')}/settings`, async (page) => {
      await signIn(page, { Token: member });
      await shows(page, '30 to 86,400');
      await enter(page, { 'Negative TTL': '5' });
      await click(page, 'Save timers');
      await shows(page.getByRole('alert'), /^Negative TTL must be from 30/);
      await enter(page, { 'Negative TTL': '7200', Expire: '1209600' });
      await click(page, 'Save timers');
      await shows(page, 'Negative answers get the zone’s lower TTL, 1 hour');
      await eventually(async () => assert.match((await server.dig('timers.example', 'SOA'))[0], / 600 1209600 7200$/));
    });
  });

  test('an admin adds name servers, and the owner sees them for the registrar and can only remove them', async () => {
    const zone = await server.zone('outside.example.', [['ns', 'A', '192.0.2.53']]);
    const { pool } = await server.api('GET', `${zone}/ns`);
    const save = async (page, names) => {
      await enter(page, { 'Further name servers': names });
      await click(page, 'Save name servers');
    };
    await open(server, `${zone}/settings`, async (page) => {
      await signIn(page, { Token: admin });
      await save(page, '192.0.2.53');
      await shows(page.getByRole('alert'), /^Further name servers: 192.0.2.53 is an address/);
      await save(page, 'ns3.');
      await shows(page.getByRole('alert'), 'ns3. is not a full host name');
      // A name without a dot is completed as in the editor, and is not published as a top-level domain.
      await save(page, 'ns, ns.example.com');
      await server.resolves('outside.example', 'NS', ...pool, 'ns.outside.example.', 'ns.example.com.');
      await shows(page.getByRole('figure', { name: 'Glue for your registrar' }), 'ns.outside.example. 192.0.2.53');
    });
    await open(server, zone, async (page) => {
      await signIn(page, { Token: member });
      await shows(page.locator('summary'), /Give your registrar: .*ns\.example\.com\./);
      await click(page, 'Settings', 'link');
      await save(page, 'ns.example.net');
      await shows(page.getByRole('alert'), 'use_extra_ns');
      await server.api('PUT', `${zone}/ns`, { extra: ['ns.example.com.'] });
      await save(page, '');
      await shows(page.getByRole('alert'), 'Conflict: someone else changed them to “ns.example.com.”');
      await save(page, '');
      await server.resolves('outside.example', 'NS', ...pool);
      await page.getByLabel('Further name servers').waitFor({ state: 'detached' });
    });
  });

  test('saving one card keeps what was typed into the others', async () => {
    const zone = await server.zone('cards.example.');
    await open(server, `${zone}/settings`, async (page) => {
      const value = (label) => page.getByLabel(label, { exact: true }).inputValue();
      await signIn(page, { Token: admin });
      await enter(page, { Description: 'Three cards', 'Further name servers': 'ns.example.com.', Retry: '900' });
      await click(page, 'Save');
      await shows(page.locator('.lead'), 'Three cards');
      assert.deepEqual([await value('Further name servers'), await value('Retry')], ['ns.example.com.', '900']);
      await click(page, 'Save timers');
      await eventually(async () => assert.equal((await server.api('GET', `${zone}/soa`)).retry, 900));
      assert.equal(await value('Further name servers'), 'ns.example.com.');

      await click(page, 'Records', 'link');
      await shows(page, 'Add record');
      await click(page, 'Settings', 'link');
      assert.equal(await value('Further name servers'), '', 'unsaved text does not pass for a setting on the next visit');
    });
  });

  test('a member sees the quotas and their use, and an admin changes and resets them', async () => {
    const project = '<b id=injected>shop';
    const Token = await server.token('tenant', project, 'member');
    const zones = (page) => row(page, /^Zones/);
    const limitIs = (page, limit) => shows(zones(page).locator('[data-title=Limit]'), limit);
    const manage = (steps) => open(server, '/quotas', async (page) => {
      await signIn(page, { Token: admin });
      await enter(page, { 'Another project': project });
      await shows(page, `Project ${project}`);
      await steps(page);
    });
    await manage(async (page) => {
      // A project without zones may be mistyped.
      await shows(page, 'No zone belongs to a project');
      await click(page, 'Change limits');
      await shows(page.getByRole('dialog'), 'No zone belongs to a project');
      await complete(page, { Zones: '1', 'Records in a zone': '' }, 'Save');
      await limitIs(page, /^1$/);
      await shows(row(page, 'Records in a zone'), 'None');
    });
    await open(server, '/zones', async (page) => {
      await signIn(page, { Token });
      await click(page, 'New zone');
      await complete(page, { Name: 'only.example' }, 'Create zone');
      await shows(page, 'Add record');
      await click(page.getByRole('banner'), 'Zones', 'link');
      await click(page, 'New zone');
      await refuses(page, { Name: 'second.example' }, 'Create zone', /Quota exceeded for zones\..* 1\b/);
      await click(page, 'Cancel');
      await click(page, 'Quotas', 'link');
      await shows(zones(page), 'Reached');
      await shows(row(page, 'Recordsets in a zone'), 'Largest: only.example.');
      assert.equal(await page.locator('main').locator('button, input').count(), 0);
    });
    await manage(async (page) => {
      assert.equal(await page.getByText('No zone belongs to a project').count(), 0);
      await click(page, 'Reset to the defaults');
      await complete(page, {}, 'Reset');
      await limitIs(page, /^3$/);
    });
  });
}

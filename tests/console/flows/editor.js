// The editor's help: added values, fields, reverse zones and international names.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { MARKUP, addRecord, applyDraft, assertAccessible, click, complete, editRecord, enter, open, refuses, row, shows, texts } from '../support/browser.js';
import { Server, eventually } from '../support/server.js';

export function editorTests() {
  let server;
  before(async () => (server = await Server.dev({ ORDAIN__CENTRAL__ZONES__ONE_LABEL_NAMES: 'lan' })));
  after(() => server.stop());

  test('a value is added to those of an existing recordset, which keeps its TTL and description', async () => {
    const zone = await server.zone('add.example.', [['www', 'CNAME', 'add.example.']]);
    const policy = '"v=spf1 mx -all"';
    const { id } = await server.api('POST', `${zone}/recordsets`, { name: 'add.example.', type: 'TXT', records: [policy], ttl: 300, description: 'mail' });
    await open(server, zone, async (page) => {
      await click(page, 'Add record');
      await enter(page.getByRole('dialog'), { Type: 'TXT' });
      await shows(page.getByRole('dialog'), /Your values are added to these:.*v=spf1 mx -all/);
      await refuses(page, { Values: 'v=spf1 mx -all' }, 'Add to changes', 'already has this value');
      await refuses(page, { Type: 'NS', Values: 'ns.example.com' }, 'Add to changes', 'Further name servers are under Settings');
      await refuses(page, { Name: 'www', Type: 'CNAME' }, 'Add to changes', 'more than one record');
      await complete(page, { Name: '@', Type: 'TXT', Values: 'site-verification=abc' }, 'Add to changes');
      await addRecord(page, '@', 'TXT', MARKUP);
      await applyDraft(page, 'Apply 1 change');
      await server.resolves('add.example', 'TXT', policy, '"site-verification=abc"', `"${MARKUP}"`);
      const { ttl, description } = await server.api('GET', `${zone}/recordsets/${id}`);
      assert.deepEqual([ttl, description], [300, 'mail']);
    });
  });

  test('a name goes from A and AAAA to CNAME in one change, and back', async () => {
    const zone = await server.zone('retype.example.', [['www', 'A', '192.0.2.1'], ['www', 'AAAA', '2001:db8::1']]);
    await open(server, zone, async (page) => {
      const dialog = page.getByRole('dialog');
      await click(page, 'Edit www A');
      for (const [Type, values] of [['AAAA', ''], ['A', '192.0.2.1'], ['CNAME', '']]) {
        await enter(dialog, { Type });
        assert.equal(await dialog.getByLabel('Values').inputValue(), values);
      }
      await shows(dialog, /cannot share their name with:.*AAAA 2001:db8::1/);
      await assertAccessible(page);
      await complete(page, { Values: 'app.example.net' }, 'Add to changes');
      await shows(page, '3 changes not applied');
      await click(page, 'Undo www CNAME');
      await eventually(async () => assert.deepEqual(await texts(page, '.edited'), []));

      await editRecord(page, 'www A', { Type: 'CNAME', Values: 'app.example.net' });
      await applyDraft(page, 'Apply 3 changes');
      await server.resolves('www.retype.example', 'CNAME', 'app.example.net.');
      assert.equal((await server.api('GET', `${zone}/changes?sort_dir=desc&limit=1`)).changes[0].recordsets.length, 3);
      await editRecord(page, 'www CNAME', { Type: 'A', Values: '192.0.2.2' });
      await applyDraft(page, 'Apply 2 changes');
      await server.resolves('www.retype.example', 'A', '192.0.2.2');
    });
  });

  test('a CNAME beside other records is refused until the user ticks their deletion', async () => {
    const zone = await server.zone('rivals.example.', [['shop', 'A', '192.0.2.1'], ['shop', 'TXT', '"proof"']]);
    await open(server, zone, async (page) => {
      const cname = { Type: 'CNAME', Values: 'app.example.net' };
      await click(page, 'Edit shop A');
      await refuses(page, cname, 'Add to changes', 'has TXT records');
      await click(page, 'Cancel');
      await click(page, 'Add record');
      await refuses(page, cname, 'Add to changes', 'may not be created at the zone apex');
      await refuses(page, { Name: 'shop' }, 'Add to changes', /has (A and TXT|TXT and A) records.*tick “Delete these records”/);
      await page.getByLabel('Delete these records').check();
      await complete(page, {}, 'Add to changes');
      await applyDraft(page, 'Apply 3 changes');
      await server.resolves('shop.rivals.example', 'CNAME', 'app.example.net.');
    });
  });

  test('a wrapped DKIM key is one record, in each way of quoting it', async () => {
    const forms = ['v=DKIM1; p=QUJD\n  REVG\nR0hJ', '"v=DKIM1; p=QUJD\nREVGR0hJ"', '( "v=DKIM1; "\n\t"p=QUJDREVGR0hJ" )  ; the key'];
    await open(server, await server.zone('dkim.example.'), async (page) => {
      for (const [at, form] of forms.entries()) await addRecord(page, `s${at}._domainkey`, 'TXT', form);
      await addRecord(page, 'notes', 'TXT', 'one\ntwo');
      await applyDraft(page, 'Apply 4 changes');
      for (const at of forms.keys()) await server.resolves(`s${at}._domainkey.dkim.example`, 'TXT', '"v=DKIM1; p=QUJDREVGR0hJ"');
      await server.resolves('notes.dkim.example', 'TXT', '"one"', '"two"');
    });
  });

  test('a wrapped SPF policy is one record, and an added DMARC policy replaces the stored one', async () => {
    await open(server, await server.zone('policy.example.', [['_dmarc', 'TXT', '"v=DMARC1; p=none"']]), async (page) => {
      await addRecord(page, '@', 'TXT', 'v=spf1 mx\ninclude:spf.exam\nple.net -all');
      await addRecord(page, '_dmarc', 'TXT', 'v=DMARC1; p=reject');
      await shows(page, 'Replaced the DMARC policy');
      await applyDraft(page, 'Apply 2 changes');
      await server.resolves('policy.example', 'TXT', '"v=spf1 mx include:spf.example.net -all"');
      await server.resolves('_dmarc.policy.example', 'TXT', '"v=DMARC1; p=reject"');
    });
  });

  test('an added SPF policy is joined with the stored or the drafted one', async () => {
    await open(server, await server.zone('spf.example.', [['@', 'TXT', '"proof"', '"v=spf1 mx -all"']]), async (page) => {
      await click(page, 'Add record');
      await refuses(page, { Type: 'TXT', Values: 'v=spf1 mx ~all' }, 'Add to changes', 'adds no sender');
      await complete(page, { Values: 'v=spf1 ip4:192.0.2.1 ~all' }, 'Add to changes');
      await shows(page, 'Joined the SPF policies');
      await addRecord(page, '@', 'TXT', 'v=spf1 ip4:192.0.2.2 ?all\nsecond proof');
      await applyDraft(page, 'Apply 1 change');
      await server.resolves('spf.example', 'TXT', '"proof"', '"second proof"', '"v=spf1 mx ip4:192.0.2.1 ip4:192.0.2.2 -all"');
    });
  });

  test('a probable mistake shows in the review, and on the page until it is corrected', async () => {
    await open(server, await server.zone('warn.example.', [['@', 'TXT', '"v=spf1 mx -all"']]), async (page) => {
      await editRecord(page, '@ TXT', { Values: 'v=spf1 mx -all\nv=spf1 a -all' });
      await click(page, 'Review');
      await page.getByRole('dialog').locator('.notice', { hasText: 'SPF' }).waitFor();
      await click(page, 'Apply 1 change');
      await shows(page, '1 probable mistake in the records');
      await editRecord(page, '@ TXT', { Values: 'v=spf1 a mx -all' });
      await applyDraft(page, 'Apply 1 change');
      await page.locator('.warnings').waitFor({ state: 'detached' });
    });
  });

  test('MX, SRV and CAA have fields, which convert to text and back', async () => {
    await open(server, await server.zone('fields.example.', [['@', 'MX', '10 old.example.net.', '20 kept.example.net.']]), async (page) => {
      const dialog = page.getByRole('dialog');
      await click(page, 'Edit @ MX');
      await click(dialog.getByRole('group').first(), 'Remove this value');
      await click(dialog, 'Add a value');
      await enter(dialog.getByRole('group').last(), { Preference: '5', 'Mail server': 'mail' });
      await click(dialog, 'Add a value');
      await click(dialog, 'Edit as text');
      assert.equal(await dialog.getByLabel('Values').inputValue(), '20 kept.example.net.\n5 mail');
      await enter(dialog, { Values: 'no preference here' });
      await click(dialog, 'Edit as fields');
      await shows(dialog, 'can be edited only as text');
      await enter(dialog, { Values: '20 kept.example.net.\n6 mail' });
      await click(dialog, 'Edit as fields');
      assert.equal(await dialog.getByLabel('Preference').last().inputValue(), '6');
      await complete(page, {}, 'Add to changes');

      await click(page, 'Add record');
      await refuses(page, { Name: '_sip._tcp', Type: 'SRV' }, 'Add to changes', 'Enter at least one value');
      await enter(dialog, { Host: 'sip.example.net' });
      assert.equal(await dialog.locator('input:invalid').getAttribute('aria-label'), 'Port');
      await complete(page, { Port: '5060' }, 'Add to changes');
      await click(page, 'Add record');
      await complete(page, { Type: 'CAA', Value: 'ca.example.net; policy=ev' }, 'Add to changes');
      await applyDraft(page, 'Apply 3 changes');
      await server.resolves('fields.example', 'MX', '6 mail.fields.example.', '20 kept.example.net.');
      await server.resolves('_sip._tcp.fields.example', 'SRV', '10 0 5060 sip.example.net.');
      await server.resolves('fields.example', 'CAA', '0 issue "ca.example.net; policy=ev"');
    });
  });

  test('a diff keeps the old and the new value together, and the TTL after them', async () => {
    const zone = await server.zone('diff.example.');
    await server.api('POST', `${zone}/recordsets`, { name: 'www.diff.example.', type: 'A', records: ['192.0.2.1'], ttl: 3600 });
    await open(server, zone, async (page) => {
      await click(page, 'Edit www A');
      await complete(page, { Values: '192.0.2.2' }, 'Add to changes');
      await click(page, 'Review');
      assert.deepEqual(await texts(page, '.lines > *'), ['192.0.2.1', '192.0.2.2', 'TTL: 1 hour']);
    });
  });

  for (const [network, address, name, outside] of [
    ['192.0.2.0/24', '192.0.2.26', '26.2.0.192.in-addr.arpa.', '192.0.3.26'],
    ['198.51.100.64/26', '198.51.100.70', '70.64/26.100.51.198.in-addr.arpa.', '198.51.100.128'],
    ['2001:db8::/32', '2001:db8::26', `6.2.${'0.'.repeat(22)}8.b.d.0.1.0.0.2.ip6.arpa.`, '2001:db9::26'],
  ]) {
    test(`the network ${network} makes a reverse zone, and an address its PTR record`, () => open(server, '/zones', async (page) => {
      await click(page, 'New zone');
      await complete(page, { Name: network }, 'Create zone');
      await click(page, 'Add record');
      await refuses(page, { Name: outside, Values: 'mail.example.org' }, 'Add to changes', `The address ${outside} does not belong to the zone`);
      await complete(page, { Name: address }, 'Add to changes');
      await applyDraft(page, 'Apply 1 change');
      await server.resolves(name, 'PTR', 'mail.example.org.');
      await shows(row(page, 'PTR'), address);
    }));
  }

  test('a new zone’s errors are about what was typed, and a one-label zone needs no contact', () => open(server, '/zones', async (page) => {
    await click(page, 'New zone');
    for (const [Name, message] of [
      ['10.1.4.0/22', '10.1.4.0/22 takes 4 zones'],
      ['192.0.2.7/24', 'has host bits; its network is 192.0.2.0/24'],
      ['192.0.2.0', 'for a reverse zone give its network'],
      // An incomplete network must not become a zone of that literal name.
      ['192.168.1/24', '192.168.1/24 is not a network'],
      ['bücher#x.example', 'bücher#x.example is not a valid international name'],
      [MARKUP, MARKUP],
      [`${'a'.repeat(64)}.example`, 'a label has at most 63 characters'],
      ['-a.example', /-a\.example.*inner hyphens/],
    ]) await refuses(page, { Name }, 'Create zone', message);
    await complete(page, { Name: 'lan' }, 'Create zone');
    await server.resolves('lan', 'NS', 'ns1.ordain.test.');
  }));

  test('international names show in their script, beside the form that DNS has', async () => {
    await server.zone('xn--mnchen-3ya.example.', [['xn--a', 'A', '192.0.2.9']]);
    await open(server, '/zones?q=münchen', async (page) => {
      const found = row(page.locator('.zones'), 'münchen.example.');
      await shows(found, 'xn--mnchen-3ya.example.');
      await click(found, 'münchen.example.', 'link');
      await addRecord(page, '日本語', 'A', '192.0.2.1');
      await applyDraft(page, 'Apply 1 change');
      await server.resolves('xn--wgv71a119e.xn--mnchen-3ya.example', 'A', '192.0.2.1');
      await shows(row(page, '日本語'), 'xn--wgv71a119e');
      assert.equal(await page.title(), 'münchen.example. · Ordain');
      // It decodes to a control character.
      await page.getByRole('button', { name: 'Edit xn--a A' }).waitFor();
    });
  });
}

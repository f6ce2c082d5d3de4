// Tables that are copied in the browser, and the rows of the dialog for pasted records.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { MARKUP, assertAccessible, click, enter, inEveryLook, open, shows } from '../support/browser.js';
import { Server } from '../support/server.js';

const review = (page) => page.getByRole('dialog').last();
const line = (page, number) => page.getByRole('group', { name: `Line ${number}`, exact: true });
const records = (page) => page.getByLabel('Records', { exact: true });

/** Selects and copies another page, and pastes it into the field that has the focus. */
async function copyAndPaste(page, html) {
  const source = await page.context().newPage();
  await source.setContent(html);
  await source.keyboard.press('Control+A');
  await source.keyboard.press('Control+C');
  await source.close();
  await page.keyboard.press('Control+V');
}

export function pasteTests() {
  let server;
  let path;
  before(async () => {
    server = await Server.dev();
    path = await server.zone('a.example.');
    await server.zone('b.example.');
  });
  after(() => server.stop());

  test('copied tables become rows of text', () => open(server, path, async (page) => {
    await click(page, 'Paste records');
    await copyAndPaste(page, `<h2>Mail</h2>
      <table><tr><th>Type<th>Host<th>Value<th>Priority
        <tr><td rowspan=2><p>MX<td><td><div>a.post.<wbr>example</div><button>Kopieren</button><td>10
        <tr><td><td><button><code>b.post.example</code></button><td>20<sup>1</sup>
        <tr><td colspan=4>Ownership
        <tr><td>TXT<td><input value="proof"><td>a=1&amp;b=2 <a href=#>Copy</a><br>Enter this as it is.<td>
      </table>
      <table><tr><td><table><tr><th>Name<th>Type<th>Value<tr><td>note<td>TXT<td>${MARKUP.replace('<', '&lt;')}</table></table>`);
    await shows(page, '4 rows, none with errors');
    assert.deepEqual((await records(page).inputValue()).split('\n'), [
      'Mail',
      'Type\tHost\tValue\tPriority',
      'MX\t\ta.post.example\t10',
      'MX\t\tb.post.example\t20',
      'Ownership\t\t\t',
      'TXT\tproof\ta=1&b=2 <br> Enter this as it is.\t',
      'Name\tType\tValue',
      `note\tTXT\t${MARKUP}`,
      '',
    ]);
    await click(page, 'Review');
    await click(page, 'Apply to 1 zone');
    await server.resolves('a.example', 'MX', '10 a.post.example.', '20 b.post.example.');
    await server.resolves('proof.a.example', 'TXT', '"a=1&b=2"');
  }));

  test('an instruction in a name cell does not become the zone', () => open(server, path, async (page) => {
    await click(page, 'Paste records');
    await copyAndPaste(page, '<table><tr><th>Type<th>Host<th>Value<tr><td>A<td>Copy it from your account<td>192.0.2.4</table>');
    await shows(line(page, 2), 'seems to describe a name');
  }));

  test('rows are corrected by keyboard beside their errors, for all zones', () => open(server, '/zones', async (page) => {
    for (const name of ['a.example.', 'b.example.']) await click(page, `Select ${name}`, 'checkbox');
    await click(page, 'Paste records');
    await enter(page, { Records: 'Host;Value\nwww;{zone}.site.example\n@;code=<token>\nk._domainkey;p=QUJD' });
    await shows(page, '3 rows, 2 with errors');
    await shows(line(page, 2), 'no type is given');
    await shows(line(page, 3), 'has a placeholder');
    await inEveryLook(page, async (look) => {
      await assertAccessible(page, `paste-${look}`);
      assert.ok(await review(page).evaluate((dialog) => dialog.scrollWidth <= dialog.clientWidth), look);
    });

    await line(page, 2).getByLabel('Name').focus();
    await page.keyboard.press('Tab');
    await page.keyboard.type('CNA');
    await shows(line(page, 2), 'is not a record type');
    await page.keyboard.type('ME');
    await shows(page, '3 rows, 1 with errors');
    for (const key of ['Tab', 'Tab', 'Tab', 'Space']) await page.keyboard.press(key);
    await shows(page, '3 rows, none with errors');
    await page.keyboard.press('Control+Enter');
    await shows(review(page), 'gets the same DKIM key as the other zones');
    await click(page, 'Apply to 2 zones');
    await server.resolves('www.b.example', 'CNAME', 'b.example.site.example.');
    assert.deepEqual(await server.dig('b.example', 'TXT'), []);
  }));

  test('the user says what each unrecognized column is', () => open(server, path, async (page) => {
    const columns = page.getByRole('group', { name: 'Columns' });
    await click(page, 'Paste records');
    await enter(page, { Records: `Kind\tLabel\tBefore\tAfter\nA\tmoved\t192.0.2.4\t192.0.2.5\nA\tfaulty\t${MARKUP}\t192.0.2.600` });
    await shows(page, 'not recognized; say what each column is');
    await shows(columns, MARKUP);
    assert.equal(await columns.getByLabel('Column 1').inputValue(), 'type');
    await inEveryLook(page, async (look) => {
      await assertAccessible(page, `paste-columns-${look}`);
      assert.ok(await review(page).evaluate((dialog) => dialog.scrollWidth <= dialog.clientWidth), look);
    });

    await enter(columns, { 'Column 2': 'Name', 'Column 3': 'Value', 'Column 4': 'Value' });
    await shows(page, 'columns 3 and 4 are both named as the value');
    await enter(columns, { 'Column 3': 'Ignore' });
    await shows(page, '2 rows, 1 with errors');
    await enter(line(page, 3), { Value: '192.0.2.6' });
    await shows(page, '2 rows, none with errors');
    await click(page, 'Review');
    await click(page, 'Apply to 1 zone');
    await server.resolves('moved.a.example', 'A', '192.0.2.5');
    await server.resolves('faulty.a.example', 'A', '192.0.2.6');
  }));

  test('a change of the text drops the choice of its columns', () => open(server, path, async (page) => {
    await click(page, 'Paste records');
    await enter(page, { Records: 'www -> 192.0.2.4' });
    await enter(page, { 'Column 1': 'Name', 'Column 2': 'Ignore', 'Column 3': 'Value' });
    await shows(page, '1 row, none with errors');
    await enter(page, { Records: 'one 60 A 192.0.2.4\ntwo 60 A 192.0.2.5' });
    await shows(page, '2 rows, none with errors');
    assert.equal(await page.getByRole('group', { name: 'Columns' }).count(), 0);
  }));

  test('a complete suggestion for the columns is used at once', () => open(server, path, async (page) => {
    await click(page, 'Paste records');
    await enter(page, { Records: 'Value Type Name\n192.0.2.4 A www' });
    await shows(page, '1 row, none with errors');
    assert.equal(await page.getByLabel('Column 1').inputValue(), 'value');
    assert.equal(await line(page, 2).getByLabel('Name').inputValue(), 'www');
  }));

  test('a name that may mean the zone is refused until it is written in full', () => open(server, path, async (page) => {
    await click(page, 'Paste records');
    await enter(page, { Records: 'Name,Typ,Wert\nleer,A,192.0.2.4' });
    await shows(line(page, 2), 'or leer.{zone} for that name');
    await enter(line(page, 2), { Name: 'leer.{zone}' });
    await click(page, 'Review');
    await click(page, 'Apply to 1 zone');
    await server.resolves('leer.a.example', 'A', '192.0.2.4');
  }));

  test('the review names the checkbox that replaces a TTL', () => open(server, path, async (page) => {
    await click(page, 'Paste records');
    await enter(page, { Records: 'ttl 300 A 192.0.2.4' });
    await click(page, 'Review');
    await click(page, 'Apply to 1 zone');
    await server.resolves('ttl.a.example', 'A', '192.0.2.4');
    await page.reload();
    await click(page, 'Paste records');
    await enter(page, { Records: 'ttl 900 A 192.0.2.4' });
    await click(page, 'Review');
    await review(page).locator('.notes > summary').click();
    await shows(review(page), 'tick “Replace the SPF policy and the TTLs”');
  }));

  test('a line without a name keeps the name of a faulty line that is left out', () => open(server, path, async (page) => {
    await click(page, 'Paste records');
    await enter(page, { Records: 'first A 192.0.2.4\nsecond A 192.0.2.400\n  AAAA 2001:db8::5' });
    await line(page, 2).getByLabel('Leave out').check();
    await shows(page, '3 rows, none with errors');
    assert.equal(await line(page, 3).getByLabel('Name').inputValue(), 'second');
    await click(page, 'Review');
    await click(page, 'Apply to 1 zone');
    await server.resolves('second.a.example', 'AAAA', '2001:db8::5');
    assert.deepEqual(await server.dig('first.a.example', 'AAAA'), []);
  }));

  test('the text and its corrections are kept if the server is away', () => open(server, path, async (page) => {
    await click(page, 'Paste records');
    await enter(page, { Records: 'kept A 192.0.2.400' });
    await enter(line(page, 1), { Value: '192.0.2.4' });
    await shows(page, '1 row, none with errors');
    await click(page, 'Review');
    await shows(review(page), '1 zone planned');
    await page.route('**/v2/**', (route) => route.abort('connectionrefused'));
    await click(page, 'Apply to 1 zone');
    await review(page).getByRole('button', { name: 'Plan again' }).waitFor();
    await click(review(page), 'Cancel');
    assert.equal(await records(page).inputValue(), 'kept A 192.0.2.400');
    assert.equal(await line(page, 1).getByLabel('Value').inputValue(), '192.0.2.4');

    await page.unroute('**/v2/**');
    await click(page, 'Review');
    await click(page, 'Apply to 1 zone');
    await server.resolves('kept.a.example', 'A', '192.0.2.4');
  }));

  test('a change of the text drops the corrections of its rows', () => open(server, path, async (page) => {
    await click(page, 'Paste records');
    await enter(page, { Records: 'one A 192.0.2.400' });
    await enter(line(page, 1), { Value: '192.0.2.4' });
    await shows(page, '1 row, none with errors');
    await enter(page, { Records: 'two A 192.0.2.500\n$INCLUDE other' });
    await shows(line(page, 1), '192.0.2.500');
    await shows(page, /^Line 2: .*not allowed/);
  }));
}

// Single sign-on through a real OpenID Connect provider.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MARKUP, addRecord, applyDraft, assertAccessible, click, complete, enter, open, shows } from '../support/browser.js';
import { serveWithProvider } from '../support/provider.js';

const START = 'Sign in with single sign-on';
const GROUPS = {
  ada: ['staff', 'dns-web-member'],
  bob: ['dns-web-member', 'dns-web-shop-reader'],
  eve: ['dns-web-admin', MARKUP],
};

/** Starts both servers. The API's client has an operator's token for the project web. */
async function setUp(t) {
  const site = await serveWithProvider(GROUPS, 'api.enable_proxy_headers_parsing = true');
  t.after(() => Promise.all([site.server.stop(), site.stopProvider()]));
  site.server.headers = { 'X-Auth-Token': await site.server.token('operator', 'web', 'member,reader') };
  return site;
}

async function signIn(page, Account) {
  await click(page, START);
  await enter(page, { Account });
  await click(page, 'Log in');
}

let clients = 0;
/** Makes a browser appear from another address, with a rate limit of its own. */
const newClient = () => ({ extraHTTPHeaders: { 'X-Forwarded-For': `192.0.2.${(clients += 1)}` } });
const tokenOf = (page) => page.evaluate(() => sessionStorage.getItem('token'));
const status = async (server, token, path = '/zones', body) => (await fetch(`${server.url}/v2${path}`, {
  method: body ? 'POST' : 'GET',
  headers: { 'X-Auth-Token': token, 'Content-Type': 'application/json' },
  body: JSON.stringify(body),
})).status;

export function singleSignOnTests() {
  test('after single sign-on, a user makes a token for _acme-challenge and revokes it', async (t) => {
    const { server } = await setUp(t);
    const zone = await server.zone('example.org.');
    await open(server, '/zones', async (page) => {
      await signIn(page, 'ada');
      await shows(page.getByRole('banner'), 'ada · web');
      await click(page, 'Tokens', 'link');
      await click(page, 'New token');
      await click(page, 'Add a zone');
      await complete(page, { Name: 'certbot', Zone: 'example.org', 'May change': 'acme' }, 'Create token');
      const token = await page.getByRole('dialog').locator('pre').innerText();
      await click(page, 'Done');
      await shows(page, `by ada (${server.issuer}#ada)`);

      const write = (name) => status(server, token, `${zone}/recordsets`, { name: `${name}.example.org.`, type: 'TXT', records: ['"proof"'] });
      assert.deepEqual([await write('_acme-challenge'), await write('www')], [202, 403]);
      await server.resolves('_acme-challenge.example.org', 'TXT', '"proof"');

      await click(page, 'Revoke certbot');
      await complete(page, {}, 'Revoke token');
      await shows(page, 'No tokens');
      assert.equal(await write('_acme-challenge.www'), 401);
    });
  });

  test('single sign-on can stay signed in, and another tab’s sign-out revokes its token', async (t) => {
    const { server } = await setUp(t);
    await open(server, '/zones', async (page) => {
      await page.getByLabel('Stay signed in').check();
      await signIn(page, 'ada');
      await shows(page.getByRole('banner'), 'ada · web');
      const { token } = await page.evaluate(() => JSON.parse(localStorage.getItem('credential /console/')));
      assert.equal(await status(server, token), 200);
      const tab = await page.context().newPage();
      await tab.goto(server.console);
      await shows(tab.getByRole('banner'), 'ada · web');
      await click(tab, 'Sign out');
      await Promise.all([shows(tab, START), shows(page, START)]);
      assert.equal(await status(server, token), 401);
    });
  });

  test('single sign-on keeps the chosen project, the page and its edits across a new sign-in', async (t) => {
    const { server } = await setUp(t);
    const zone = await server.zone('example.org.');
    await open(server, zone, async (page) => {
      await signIn(page, 'bob');
      await shows(page, 'To change it later');
      await assertAccessible(page);
      assert.deepEqual(await page.getByRole('option').allTextContents(), ['web', 'web-shop']);
      await click(page, 'Continue');
      await addRecord(page, 'www', 'A', '192.0.2.1');
      assert.equal(page.url(), `${server.console}#${zone}`);

      await fetch(`${server.url}/console/login`, { method: 'DELETE', headers: { 'X-Auth-Token': await tokenOf(page) } });
      await shows(page, 'Your session has ended');
      await page.setExtraHTTPHeaders(newClient().extraHTTPHeaders);
      await click(page, START);
      await applyDraft(page, 'Apply 1 change');
      await server.resolves('www.example.org', 'A', '192.0.2.1');

      const token = await tokenOf(page);
      await click(page, 'Sign out');
      await click(page, START);
      assert.equal(await status(server, token), 401);
      await enter(page, { Project: 'web-shop' });
      await click(page, 'Continue');
      await shows(page.getByRole('banner'), 'bob · web-shop');
      assert.equal(await status(server, await tokenOf(page), zone), 404);
    });
  });

  test('single sign-on refuses a wrong issuer, audience, nonce or state, and a user without a group', async (t) => {
    const { server, faults } = await setUp(t);
    for (const [account, fault, message] of [
      ['ada', { claims: { iss: 'https://other.example' } }, 'has the issuer "https://other.example"'],
      ['ada', { claims: { aud: 'other' } }, 'has the audience "other"'],
      ['ada', { request: { nonce: 'other' } }, 'The nonce of the ID token does not belong to this sign-in'],
      ['ada', { request: { state: 'other' } }, 'The state in the identity provider’s response does not belong'],
      ['eve', {}, `None of your groups gives access to a project: ${MARKUP}, dns-web-admin`],
      ['cancel', {}, 'refused the sign-in: cancelled'],
    ]) {
      Object.assign(faults, { claims: null, request: null }, fault);
      await open(server, '/zones', async (page) => {
        await signIn(page, account);
        await shows(page.getByRole('alert'), message);
        assert.deepEqual([await tokenOf(page), new URL(page.url()).search], [null, '']);
      }, newClient());
    }
    await open(server, '/zones', async (page) => {
      await page.goto(`${server.console}?error=x&error_description=Call+this+number`);
      await shows(page.getByRole('alert'), 'does not belong to a sign-in in this tab');
    });
    assert.deepEqual((await server.api('GET', '/tokens?kind=sign_in')).tokens, []);
  });

  test('where single sign-on cannot work, the page says why and takes a token', async (t) => {
    const { server, stopProvider } = await setUp(t);
    const url = `http://other.test:${server.port}`;
    await open({ url, console: `${url}/console/` }, '/zones', async (page) => {
      await click(page, START);
      await shows(page.getByRole('alert'), `works only at ${server.console}`);
    });
    stopProvider();
    await open(server, '/zones', async (page) => {
      await click(page, START);
      await shows(page.getByRole('alert'), 'The identity provider is unavailable');
      await assertAccessible(page);
      await click(page, 'Use a token instead');
      await enter(page, { Token: server.headers['X-Auth-Token'] });
      await click(page, 'Sign in');
      await shows(page, 'No zones yet');
    });
  });
}

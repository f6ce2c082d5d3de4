// "Stay signed in", signing out with several tabs, and a proxy's responses.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { addRecord, applyDraft, assertAccessible, click, enter, open, shows, signIn } from '../support/browser.js';
import { Server, eventually, run } from '../support/server.js';

async function setUp(t) {
  const server = await Server.serve('auth.strategy = "token"');
  t.after(() => server.stop());
  const Token = await server.token('owner', 'p1', 'member,reader');
  server.headers = { 'X-Auth-Token': Token };
  return { server, Token, zone: await server.zone('example.org.') };
}

async function newTab(page) {
  const tab = await page.context().newPage();
  await tab.goto(page.url());
  return tab;
}

const signedIn = (page) => shows(page, 'Sign out');
const stored = (page) => page.evaluate(() => JSON.stringify([localStorage, sessionStorage]));

async function signedOut(pages, token) {
  for (const page of pages) {
    await shows(page, 'Stay signed in');
    await eventually(async () => assert.ok(!(await stored(page)).includes(token)));
  }
}

async function stay(page, Token) {
  await page.getByLabel('Stay signed in').check();
  await signIn(page, { Token });
  await signedIn(page);
}

export function sessionTests() {
  test('staying signed in lasts across tabs and restarts, until the token is revoked', async (t) => {
    const { server, Token, zone } = await setUp(t);
    const storageState = await open(server, zone, async (page) => {
      const waiting = await newTab(page);
      await signedOut([waiting], Token);
      await assertAccessible(waiting);
      await stay(page, Token);
      await signedIn(waiting);
      await signedIn(await newTab(page));
      return page.context().storageState();
    });
    await open(server, zone, async (page) => {
      await signedIn(page);
      await run(process.env.ORDAIN_BIN, ['token', 'revoke', 'owner', '--config', server.config]);
      await signedOut([page], Token);
    }, { storageState });
  });

  test('signing out reaches all tabs, and each keeps its own draft', async (t) => {
    const { server, Token, zone } = await setUp(t);
    await open(server, zone, async (alone) => {
      await signIn(alone, { Token });
      await addRecord(alone, 'first', 'A', '192.0.2.1');
      const staying = await newTab(alone);
      await signedOut([staying], Token);
      await stay(staying, Token);
      await addRecord(staying, 'second', 'A', '192.0.2.2');
      const leaving = await newTab(alone);
      await click(leaving, 'Sign out');
      await signedOut([leaving, staying, alone], Token);

      await stay(leaving, Token);
      await applyDraft(staying, 'Apply 1 change');
      await server.resolves('second.example.org', 'A', '192.0.2.2');
      await server.resolves('first.example.org', 'A');
      await click(leaving, 'Sign out');
      await stay(leaving, await server.token('colleague', 'p1', 'member,reader'));
      await shows(alone, 'left edits in this tab');
    });
  });

  test('signing out with a draft asks first', async (t) => {
    const { server, Token, zone } = await setUp(t);
    await open(server, zone, async (page) => {
      await signIn(page, { Token });
      await addRecord(page, 'www', 'A', '192.0.2.1');
      await click(page, 'Sign out');
      await click(page, 'Cancel');
      await shows(page, '1 change not applied yet');
      await click(page, 'Sign out');
      await click(page, 'Discard and sign out');
      await signedOut([page], Token);
      assert.doesNotMatch(await stored(page), /192\.0\.2\.1/);
    });
  });

  test('the end of a session keeps the input of the settings and of the quotas', async (t) => {
    const { server, zone } = await setUp(t);
    const Token = await server.token('operator', 'p1', 'admin');
    await open(server, `${zone}/settings`, async (page) => {
      const outlastsSession = async (fields, button, path) => {
        await enter(page, fields);
        await page.route(path, (route) => route.fulfill({ status: 401, json: { type: 'unauthorized' } }), { times: 1 });
        await click(page, button);
        await shows(page, 'Your session has ended');
        await signIn(page, { Token });
        for (const [label, text] of Object.entries(fields)) assert.equal(await page.getByLabel(label, { exact: true }).inputValue(), text);
      };
      await signIn(page, { Token });
      await outlastsSession({ Description: 'Typed', Retry: '900' }, 'Save timers', '**/soa');
      await page.goto(`${server.console}#/quotas`);
      await click(page, 'Change limits');
      await outlastsSession({ Zones: '77' }, 'Save', '**/v2/quotas/p1');
    });
  });

  test('a proxy’s response is shown as one, and does not end the session', async (t) => {
    const { server, Token } = await setUp(t);
    await open(server, '/zones', async (page) => {
      await stay(page, Token);
      for (const status of [200, 302, 401, 404, 502]) {
        const headers = { 'Content-Type': 'text/html', Location: '/elsewhere' };
        await page.route('**/v2/session', (route) => route.fulfill({ status, headers, body: '<h1>Proxy</h1>' }), { times: 1 });
        await page.reload();
        await shows(page, `A proxy answered GET ${server.url}/v2/session with ${status === 302 ? 'a redirect' : `status ${status}`}`);
        await click(page, 'Try again');
        await signedIn(page);
      }
    });
  });
}

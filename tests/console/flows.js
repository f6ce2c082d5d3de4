// All longer browser tests, in one process so that they share one browser.

import { describe, after } from 'node:test';
import { accessTests } from './flows/access.js';
import { aliasTests } from './flows/aliases.js';
import { bulkTests } from './flows/bulk.js';
import { delegationTests } from './flows/delegation.js';
import { editTests } from './flows/edits.js';
import { editorTests } from './flows/editor.js';
import { fileTests } from './flows/files.js';
import { historyTests } from './flows/history.js';
import { layoutTests } from './flows/layout.js';
import { lostResponseTests } from './flows/lost-responses.js';
import { manyZoneTests } from './flows/many-zones.js';
import { operatorTests } from './flows/operators.js';
import { pasteTests } from './flows/paste.js';
import { recordTests } from './flows/records.js';
import { searchTests } from './flows/search.js';
import { sessionTests } from './flows/sessions.js';
import { settingsTests } from './flows/settings.js';
import { singleSignOnTests } from './flows/single-sign-on.js';
import { tokenTests } from './flows/tokens.js';
import { zoneTests } from './flows/zones.js';
import { closeBrowser } from './support/browser.js';

describe('the console', () => {
  after(closeBrowser);
  describe('zones', zoneTests);
  describe('records', recordTests);
  describe('history', historyTests);
  describe('bulk changes', bulkTests);
  describe('many zones', manyZoneTests);
  describe('edits', editTests);
  describe('lost responses', lostResponseTests);
  describe('paste', pasteTests);
  describe('search', searchTests);
  describe('editor', editorTests);
  describe('aliases', aliasTests);
  describe('files', fileTests);
  describe('settings', settingsTests);
  describe('delegation', delegationTests);
  describe('layout', layoutTests);
  describe('operators', operatorTests);
  describe('access', accessTests);
  describe('sessions', sessionTests);
  describe('tokens', tokenTests);
  describe('single sign-on', singleSignOnTests);
});

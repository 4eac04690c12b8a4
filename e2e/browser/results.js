// What is on the screen belongs to the request beside it, comes into view, and has an address.

const assert = require('node:assert/strict');
const { delayReply, fillFields, interceptOnce, openKey, openRow } = require('./cases.js');
const { press, says, until } = require('./kit.js');

const phone = { width: 360, height: 640 };
const input = (within, label) => within.getByLabel(label, { exact: true });
const button = (within, name) => within.getByRole('button', { name, exact: true });
const alert = (page) => page.locator('#page').getByRole('alert').filter({ hasText: /./ });
const numbers = (page, expected) => until(async () => assert.deepEqual(await page.locator('td[data-label=number]:visible').allInnerTexts(), expected.map(String)));
const fillKeys = ({ call }) => call('mput', { pairs: Array.from({ length: 60 }, (_, i) => [`user:${i + 10}`, i]).flat() });
const failOnce = (page, url) => interceptOnce(page, url, (route) => route.fulfill({ status: 403, json: { error: 'no permissions', code: 'forbidden' } }));

// isInView waits until the first line of an element is on the screen, and nothing covers it.
const isInView = (locator) => until(async () => assert.ok(await locator.evaluate((element) => {
  const { left, top, height } = element.getBoundingClientRect();
  return [top + 3, top + Math.min(height, 20) - 3].every((y) => element.contains(document.elementFromPoint(left + 10, y)));
}), 'it is not in view'));

// enterAtTheBottom presses Enter in an input that is the last thing on the screen.
async function enterAtTheBottom(locator) {
  await locator.evaluate((element) => element.scrollIntoView({ block: 'end' }));
  await locator.press('Enter');
}

async function search(page, fields) {
  for (const [label, text] of Object.entries(fields)) await input(page, label).fill(text);
  await press(page, 'Search');
}

module.exports = {
  async 'on a phone, the wait for an operation and its result come into view'({ page, visit }) {
    await page.setViewportSize(phone);
    await visit('operations/CHARGE');
    await fillFields(page, { tenant: 'acme', cents: '100' });
    await enterAtTheBottom(page.locator('[name=cents]'));
    await says(page.locator('#page').getByRole('status'), /900/);
    await isInView(page.locator('#page pre'));

    const late = await delayReply(page, '**/charge');
    await fillFields(page, { cents: '1' });
    await enterAtTheBottom(page.locator('[name=cents]'));
    await isInView(page.locator('.waiting'));
    await late.deliver();
    await isInView(page.locator('#page pre'));
  },

  async 'on a phone, the results of a Save and of a search come into view'(t) {
    const { page } = t;
    await page.setViewportSize(phone);
    await t.call('put', { key: 'k', value: 1 });
    const editor = await openKey(t, 'k');
    await editor.getByLabel('Expires in').fill('1h');
    await enterAtTheBottom(editor.getByLabel('Expires in'));
    await isInView(editor.getByRole('status'));

    const dialog = await openRow(t, 'tenants', 'acme');
    await input(dialog, 'credit').fill('7');
    await page.keyboard.press('Enter');
    await isInView(dialog.getByRole('status'));
    await isInView(button(dialog, 'Undo'));

    await t.visit('data/jobs');
    await input(page, 'tenant').fill('whale');
    await enterAtTheBottom(input(page, 'tenant'));
    await numbers(page, [1]);
    await isInView(page.locator('tbody tr'));
    await input(page, 'number').fill('many');
    await enterAtTheBottom(input(page, 'number'));
    await isInView(alert(page));
  },

  async 'on a phone, the form for a new key is one press away'(t) {
    const { page } = t;
    await fillKeys(t);
    await page.setViewportSize(phone);
    await t.visit('keys');
    await says(page.getByRole('table'), /user:34\s+Type\s*string|user:34\s+string/);
    await isInView(button(page, 'New key'));
    await press(page, 'New key');
    await isInView(page.locator('[name=key]:focus'));
  },

  async 'on a phone, Next is in view at the end of the rows, and shows the first of the next rows'({ page, visit }) {
    await page.setViewportSize(phone);
    await visit('data/jobs');
    await page.locator('tbody tr').nth(99).scrollIntoViewIfNeeded();
    await isInView(button(page, 'Next'));
    await press(page, 'Next');
    await says(page.locator('tbody tr').first(), /\b100\b/);
    await isInView(page.locator('tbody tr').first());
  },

  async 'a result names its arguments, and waits for a user who has left the page'({ page, visit }) {
    await visit('operations/CHARGE');
    await fillFields(page, { tenant: 'acme', cents: '100' });
    const late = await delayReply(page, '**/charge');
    await press(page, 'Run');
    await late.received;
    await visit('data/tenants');
    await says(page.getByRole('table'), /acme\s+900/);
    await late.deliver();
    await visit('operations/CHARGE');
    await fillFields(page, { cents: '5' });
    await says(page.locator('#page form'), /Result at \S+ for {"tenant": "acme", "cents": 100}\s+{\s+"value": 900/);
  },

  async 'the rows of a search are off while the next search runs, and gone if it fails'(t) {
    const { page } = t;
    await t.visit('data/jobs');
    await button(page, 'Next').and(page.locator(':enabled')).waitFor();
    await search(page, { tenant: 'acme', number: 'many' });
    await says(alert(page), /not a key/);
    await numbers(page, []);
    assert.ok(await button(page, 'Next').isDisabled());
    await press(page, 'Refresh');
    await says(alert(page), /not a key/);

    await search(page, { number: '7' });
    await numbers(page, [7]);
    const late = await delayReply(page, '**/v1/tables/jobs?*');
    await search(page, { number: '8' });
    await late.received;
    assert.equal(await page.locator('[inert] table').count(), 1);
    await late.deliver();
    await numbers(page, [8]);
  },

  async 'a failed search of keys removes the previous keys'(t) {
    const { page } = t;
    await fillKeys(t);
    await t.visit('keys');
    await button(page, 'user:10').waitFor();
    await failOnce(page, '**/scan');
    await search(page, { Prefix: 'user:6' });
    await says(alert(page), /no permissions/);
    assert.deepEqual([await page.getByRole('table').count(), await button(page, 'Next').isDisabled()], [0, true]);
    await press(page, 'Refresh');
    await says(page.locator('tbody'), /^user:60/);
  },

  async 'a key that is deleted or cannot be read does not leave the previous key in the editor'(t) {
    const { page, call } = t;
    await call('mput', { pairs: ['k', 'first', 'k2', 'second', 'k3', 'third'] });
    const editor = await openKey(t, 'k');
    await says(page.getByRole('table'), /first[^]*second[^]*third/);
    const shown = () => Promise.all(['key', 'value'].map((name) => editor.locator(`[name=${name}]`).inputValue()));
    await call('delete', { key: 'k2' });
    await press(page, 'k2');
    await says(editor.getByRole('alert'), /does not exist/);
    assert.deepEqual([await shown(), await button(editor, 'Delete').count()], [['k2', ''], 0]);

    await failOnce(page, '**/version');
    await press(page, 'k3');
    await says(editor.getByRole('alert'), /no permissions/);
    assert.deepEqual([await shown(), await button(editor, 'Save').isDisabled()], [['k3', ''], true]);
    await press(editor, 'Reload');
    await until(async () => assert.deepEqual(await shown(), ['k3', 'third']));
  },

  async 'a row that cannot be read again has its buttons off'(t) {
    const dialog = await openRow(t, 'tenants', 'acme');
    await t.raw('v1/rows/delete', { table: 'tenants', key: 'acme' });
    await press(dialog, 'Reload');
    await says(dialog.getByRole('alert'), /there is no row/);
    assert.deepEqual([await button(dialog, 'Save').isDisabled(), await button(dialog, 'Delete').isDisabled()], [true, true]);
  },

  async 'a search of a table has an address, and Back returns to it'({ page, visit }) {
    const awkward = "it's <b> $HOME";
    await visit('data/jobs');
    await page.getByLabel('Search by').selectOption('index by-ending');
    await page.getByLabel('Descending').check();
    await search(page, { tenant: awkward, state: 'failed', From: '2030-01-02T00:00:00Z', To: '2030-01-03T00:00:00+01:00' });
    await numbers(page, [40, 30]);
    const [address, command] = [page.url(), await page.locator('#page .command code').innerText()];
    async function isRestored() {
      await until(async () => assert.equal(await page.locator('#page .command code').innerText(), command));
      await numbers(page, [40, 30]);
      assert.deepEqual(await page.locator('form[role=search] :is(select, input:not([type=checkbox]))').evaluateAll((all) => all.map(({ value }) => value)),
        ['index by-ending', awkward, 'failed', '', '2030-01-02T00:00:00Z', '2030-01-03T00:00:00+01:00']);
    }
    await page.getByRole('link', { name: 'tenants' }).click();
    await page.goBack();
    await isRestored();
    await search(page, { state: 'none' });
    await numbers(page, []);
    await page.goBack();
    await isRestored();
    await page.goto('about:blank');
    await page.goto(address);
    await isRestored();

    await visit('data/jobs?index=gone');
    await says(alert(page), /has no index "gone"/);
  },

  async 'Back returns to a later page, to Go to key and to a prefix of keys'(t) {
    const { page, visit } = t;
    await visit('data/jobs');
    for (const [label, text] of [['tenant', 'acme'], ['number', '50']]) await input(page, label).fill(text);
    await press(page, 'Go to key');
    await says(page.locator('tbody'), /^Edit\s+acme\s+50\s/);
    await press(page, 'Next');
    await says(page.locator('tbody'), /^Edit\s+acme-eu\s+30\s/);
    await fillKeys(t);
    await visit('keys');
    await search(page, { Prefix: 'user:6' });
    await says(page.locator('tbody'), /^user:60/);
    await page.getByRole('link', { name: 'Cluster' }).click();

    await page.goBack();
    await says(page.locator('tbody'), /^user:60/);
    await page.goBack();
    await says(page.locator('tbody'), /^user:10/);
    await page.goBack();
    await says(page.locator('tbody'), /^Edit\s+acme-eu\s+30\s/);
    await press(page, 'Previous');
    await says(page.locator('tbody'), /^Edit\s+acme\s+50\s/);
  },

  async 'another order keeps the tenant'({ page, visit }) {
    await visit('data/jobs');
    await search(page, { tenant: 'whale' });
    await page.getByLabel('Search by').selectOption('index by-ending');
    await numbers(page, [1]);
    await page.getByLabel('Search by').selectOption('totals spent');
    await says(page.locator('tbody'), /^whale\s+1\s+9007199254740993\s*$/);
    await page.getByLabel('Search by').selectOption('index by-tag');
    assert.equal(await input(page, 'by-tag').inputValue(), '');
    await page.getByLabel('Search by').selectOption('key');
    await numbers(page, [1]);
  },

  async 'a search with an empty leading field says what it has searched'({ page, visit }) {
    await visit('data/jobs');
    await page.getByLabel('Search by').selectOption('index by-ending');
    await search(page, { state: 'failed' });
    await says(page.locator('#page').getByRole('status'), /^No rows of "", failed\. .*fill in the fields from the first/);
  },

  async 'all inputs for a duration take and describe one notation'(t) {
    const { page, visit, call } = t;
    const [typed, milliseconds, hint] = ['1d 12h', 36 * 3600e3, /90s, 1h30m(,| or) 7d/];
    const isAbout = (ms) => assert.ok(Math.abs(ms - milliseconds) < 600e3, `${ms} ms`);
    await visit('operations/POSTPONE');
    await fillFields(page, { by: typed });
    await press(page, 'Run');
    await says(page.locator('#page').getByRole('status'), /"36h0m0s"/);
    await says(page.locator('#page form'), hint);
    assert.match(await t.paste(page), /36h0m0s/);

    await visit('operations/PUT');
    await fillFields(page, { key: 'k', value: 'v', ttl: typed });
    await press(page, 'Run');
    await says(page.locator('#page').getByRole('status'), /"v"/);
    await says(page.locator('#page form'), hint);
    isAbout((await call('ttl', { key: 'k' })).ttl);
    await says(await openKey(t, 'k'), hint);

    const dialog = await openRow(t, 'tenants', 'acme');
    await says(dialog, hint);
    await input(dialog, 'Row expires').fill(typed);
    await press(dialog, 'Save');
    await says(dialog.getByRole('status'), /^Saved\.$/);
    isAbout(Date.parse(JSON.parse(await t.raw('v1/rows/get', { table: 'tenants', key: 'acme' })).expires) - Date.now());
  },
};

// Searching the tables of a service, and correcting a row.

const assert = require('node:assert/strict');
const { confirm, delayReply, interceptOnce, loseReply, openRow } = require('./cases.js');
const { pictures, press, says, until } = require('./kit.js');

const awkward = "it's <b> $HOME";
const range = (from, to, step = 1) => Array.from({ length: (to - from) / step + 1 }, (_, i) => from + i * step);

async function fillIn(within, fields) {
  for (const [label, text] of Object.entries(fields)) await within.getByLabel(label, { exact: true }).fill(text);
}

// finds searches the table jobs. The page and the command beside it must both list the jobs of one tenant with these numbers.
async function finds({ page, paste }, fields, tenant, numbers) {
  await fillIn(page, fields);
  await press(page, 'Search');
  await until(async () => assert.deepEqual(await page.locator('td.of-key').allInnerTexts(), numbers.flatMap((n) => [tenant, `${n}`])));
  const lines = (await paste(page)).split('\n').map((line) => JSON.parse(line).key);
  assert.deepEqual(lines, numbers.map((number) => ({ tenant, number })));
}

async function saved(dialog, fields) {
  await fillIn(dialog, fields);
  await press(dialog, 'Save');
  await says(dialog.getByRole('status'), /^Saved/);
}

async function deleted(page, dialog) {
  await press(dialog, 'Delete');
  await confirm(page, 'Delete');
  await says(dialog.getByRole('status'), /^Deleted/);
}

const lineOf = async ({ raw }, table, key) => JSON.parse(await raw('v1/rows/get', { table, key }));

module.exports = {
  async 'a service named kv shows its own tables, and its keys'({ page, call, visit }) {
    await call('put', { key: 'greeting', value: 'hello' });
    await visit('data');
    await says(page.locator('#where'), /^kv /);
    await until(async () => assert.deepEqual(await page.locator('nav.list a:visible').allInnerTexts(), ['jobs', 'offers', 'profiles', 'samples', 'tenants']));
    await says(page.getByRole('table'), /acme\s+0\s+failed/);
    await page.getByRole('link', { name: 'Keys' }).click();
    await says(page.getByRole('table'), /greeting\s+string\s+hello/);
  },

  async 'a table is searched by leading fields and a range, in both directions'(t) {
    const { page } = t;
    await t.visit('data/jobs');
    await finds(t, { tenant: awkward, From: '-3', To: '2' }, awkward, [0, 1, 2]);
    await page.getByLabel('Descending').check();
    await finds(t, { tenant: 'acme', From: '117', To: '' }, 'acme', [119, 118, 117]);
    await page.getByLabel('Descending').uncheck();
    await finds(t, { number: '7' }, 'acme', [7]);
    await fillIn(page, { number: '', From: '' });
    await press(page, 'Search');
    await says(page.getByRole('table'), /acme\s+99\s/);
    await press(page, 'Next');
    await until(async () => assert.deepEqual(await page.locator('td[data-label=number]').allInnerTexts(), range(100, 119).map(String)));
    assert.ok(await page.getByRole('button', { name: 'Next' }).isDisabled());
    await fillIn(page, { tenant: 'acm' });
    await press(page, 'Search');
    await says(page.locator('#page').getByRole('status'), /^No rows of acm\./);
  },

  async 'a table is searched by an index'(t) {
    const { page } = t;
    await t.visit('data/jobs');
    await page.getByLabel('Search by').selectOption('index by-ending');
    await finds(t, { tenant: 'acme', state: 'failed', From: '2030-01-02T00:00:00Z', To: '2030-01-03T23:59:59+01:00' }, 'acme', range(30, 70, 10));
    await pictures(page, 'search');
    await fillIn(page, { From: 'yesterday' });
    await press(page, 'Search');
    await says(page.locator('#page').getByRole('alert'), /yesterday|time/);
    await page.getByLabel('Search by').selectOption('index by-tag');
    await fillIn(page, { 'by-tag': 'retry' });
    await press(page, 'Search');
    await until(async () => assert.deepEqual(await page.locator('td[data-label=state]').allInnerTexts(), Array(36).fill('failed')));
  },

  async 'totals are shown exactly'({ page, visit, paste }) {
    await visit('data/jobs');
    await page.getByLabel('Search by').selectOption('totals spent');
    await says(page.getByRole('table'), /^Group\s+Count\s+Sum\s+acme\s+120\s+1200\s+acme-eu\s[^]*whale\s+1\s+9007199254740993\s*$/);
    await pictures(page, 'totals');
    await fillIn(page, { group: 'whale' });
    await press(page, 'Search');
    await says(page.locator('tbody'), /^whale/);
    assert.match(await paste(page), /^{.*"count":1,"sum":9007199254740993}$/);
  },

  async 'a correction changes only the edited parts, beside other writes, and can be undone'(t) {
    const { page, raw, row } = t;
    const dialog = await openRow(t, 'tenants', 'acme');
    await t.call('charge', { tenant: 'acme', cents: 1 });
    await raw('v1/rows/patch', { table: 'tenants', key: 'acme', row: { limits: { queued: 7 }, labels: { owner: 'bob' } } });
    const before = await row('tenants', 'acme');
    assert.deepEqual([before.credit, before.limits.queued], [999, 7]);
    await saved(dialog, { contact: '1234', limits: '{"running":20,"queued":100}', labels: '{"plan":"free","tier":"1"}' });
    assert.deepEqual(await row('tenants', 'acme'),
      { ...before, contact: '1234', limits: { running: 20, queued: 7 }, labels: { owner: 'bob', plan: 'free', tier: '1' } });
    await says(page.getByRole('table'), /acme\s+999\s+1234/);
    await pictures(page, 'correction');
    await press(dialog, 'Undo');
    await says(dialog.getByRole('status'), /^Undone/);
    assert.deepEqual(await row('tenants', 'acme'), before);
  },

  async 'a correction of a field that has changed is refused'(t) {
    const dialog = await openRow(t, 'tenants', 'acme');
    await t.call('charge', { tenant: 'acme', cents: 1 });
    await fillIn(dialog, { credit: '5000' });
    await press(dialog, 'Save');
    await says(dialog.getByRole('alert'), /^Nothing was changed: .*credit.*999/);
    await assert.rejects(t.paste(dialog), { status: 6 });
    assert.equal((await t.row('tenants', 'acme')).credit, 999);
    await press(dialog, 'Reload');
    await says(dialog, /Now stored: 999/);
    await saved(dialog, {});
  },

  async 'a correction with bad input changes nothing'(t) {
    const dialog = await openRow(t, 'tenants', 'acme');
    const before = await t.row('tenants', 'acme');
    for (const [credit, message] of [['lots', /must be JSON/], ['1.5', /credit/], ['1e999', /too large/], ['9223372036854775808', /credit/], ['null', /credit/], ['1000', /No field/]]) {
      await fillIn(dialog, { contact: credit === '1000' ? 'ann' : 'bob', credit });
      await press(dialog, 'Save');
      await says(dialog.getByRole('alert'), message);
    }
    assert.deepEqual(await t.row('tenants', 'acme'), before);
  },

  async 'a correction keeps 64-bit integers and the expiry, and its command does the same'(t) {
    const key = '-9223372036854775808';
    const line = () => t.raw('v1/rows/get', Buffer.from(`{"table":"offers","key":${key}}`));
    let dialog = await openRow(t, 'offers', key);
    await saved(dialog, { row: '18446744073709551613' });
    assert.match(await line(), /"row":18446744073709551613,"expires":"2130-/);
    await fillIn(dialog, { row: '9007199254740993' });
    await t.paste(dialog);
    assert.match(await line(), /"row":9007199254740993,"expires":"2130-/);
    await press(dialog, 'Close');

    dialog = await openRow(t, 'tenants', 'acme');
    await fillIn(dialog, { 'Row expires': '2131-01-01T01:00:00+01:00' });
    await t.paste(dialog);
    assert.match(await t.raw('v1/rows/get', { table: 'tenants', key: 'acme' }), /"credit":1000,.*"expires":"2131-01-01T00:00:00Z"/);
    await press(dialog, 'Close');

    dialog = await openRow(t, 'tenants', awkward);
    const contact = '\'; echo "$(echo ran)" `x` \\ <img src=x> 界';
    await fillIn(dialog, { contact });
    await t.paste(dialog);
    assert.equal((await t.row('tenants', awkward)).contact, contact);
  },

  async 'a correction reaches an omitted field, and a part of a type with its own marshaler'(t) {
    const dialog = await openRow(t, 'tenants', 'acme');
    const before = await t.row('tenants', 'acme');
    await saved(dialog, { price: '{"Cents":6,"Currency":"EUR"}' });
    await saved(dialog, { remark: '"vip"' });
    await saved(dialog, { limits: '{"running":10,"queued":100,"burst":3}' });
    assert.deepEqual(await t.row('tenants', 'acme'), { ...before, price: { Cents: 6, Currency: 'EUR' }, remark: 'vip', limits: { ...before.limits, burst: 3 } });
  },

  async 'a correction whose reply was lost is retried under its id'(t) {
    const dialog = await openRow(t, 'tenants', 'acme');
    await loseReply(t.page, '**/v1/rows/patch');
    await fillIn(dialog, { credit: '2000' });
    await press(dialog, 'Save');
    await says(dialog.getByRole('alert'), /may have been applied/);
    await t.call('charge', { tenant: 'acme', cents: 1000 }); // the condition holds again
    await saved(dialog, {});
    assert.equal((await t.row('tenants', 'acme')).credit, 1000);
    assert.equal(await dialog.getByLabel('credit').inputValue(), '1000');
  },

  async 'an odd row keeps its hidden field through a correction, an expiry and a deletion'(t) {
    const before = await lineOf(t, 'profiles', 'ann');
    assert.ok(before.stored_row);
    const dialog = await openRow(t, 'profiles', 'ann');
    await saved(dialog, { text: 'other', 'Row expires': '2131-01-01T00:00:00Z' });
    await fillIn(dialog, { text: 'lower', 'Row expires': 'never' });
    await t.paste(dialog);
    assert.deepEqual(await lineOf(t, 'profiles', 'ann'), before);
    await press(dialog, 'Reload');
    await dialog.getByRole('button', { name: 'Discard edits' }).waitFor({ state: 'hidden' }); // the row has what was typed
    await deleted(t.page, dialog);
    await t.raw('v1/rows/restore', Buffer.from(await dialog.locator('pre').innerText()));
    assert.deepEqual(await lineOf(t, 'profiles', 'ann'), before);
  },

  ...Object.fromEntries([['profiles', 'raw'], ['profiles', 'value'], ['profiles', 'zero'], ['samples', 2]].map(([table, key]) => [
    `an odd row, ${key} of ${table}, can be deleted and restored exactly`,
    async (t) => {
      const before = await t.raw('v1/rows/get', { table, key });
      const dialog = await openRow(t, table, key);
      await deleted(t.page, dialog);
      await t.raw('v1/rows/restore', Buffer.from(await dialog.locator('pre').innerText()));
      assert.equal(await t.raw('v1/rows/get', { table, key }), before);
    },
  ])),

  async 'an odd row keeps the other members of its raw JSON'(t) {
    const dialog = await openRow(t, 'profiles', 'raw');
    await saved(dialog, { raw: '{"10":1,"9":3}', 'Row expires': '2131-01-01T00:00:00Z' });
    assert.match(await t.raw('v1/rows/get', { table: 'profiles', key: 'raw' }), /"raw":{"10":1.0,"9":3}/);
    await press(dialog, 'Undo');
    await says(dialog.getByRole('status'), /^Undone/);
    assert.match(await t.raw('v1/rows/get', { table: 'profiles', key: 'raw' }), /"raw":{"10":1.0,"9":2}/);
  },

  async 'an odd row that is no object gets an expiry'(t) {
    await saved(await openRow(t, 'samples', 1), { 'Row expires': '2131-01-01T00:00:00Z' });
    assert.match((await lineOf(t, 'samples', 1)).expires, /^2131/);
  },

  async 'an odd row is not mistaken for the row that the text of its key names'({ page, visit }) {
    await visit('data/profiles');
    await press(page, 'Edit: Ann');
    const dialog = page.getByRole('dialog', { name: 'Correct a row' });
    await says(dialog.getByRole('alert'), /names another row/);
    assert.ok(await dialog.getByRole('button', { name: 'Delete' }).isHidden());
  },

  async 'an odd row is corrected and deleted by its stored key'(t) {
    const { page } = t;
    const key = { stored_key: btoa('Ann') };
    await interceptOnce(page, '**/v1/tables/profiles', (route) => route.fulfill({ json: { rows: [key] } }));
    await t.visit('data/profiles');
    await page.getByRole('button', { name: /^Edit: stored/ }).click();
    const dialog = page.getByRole('dialog', { name: 'Correct a row' });
    await saved(dialog, { text: 'other' });
    await fillIn(dialog, { text: 'pasted' });
    await t.paste(dialog);
    assert.equal((await t.row('profiles', key)).text, 'pasted');
    await press(dialog, 'Reload');
    await dialog.getByRole('button', { name: 'Discard edits' }).waitFor({ state: 'hidden' }); // the row has what was typed
    await deleted(page, dialog);
    assert.equal(await t.row('profiles', key), undefined);
    assert.equal((await t.row('profiles', 'ann')).text, 'lower');
  },

  async 'a late reload does not replace a saved row'(t) {
    const dialog = await openRow(t, 'tenants', 'acme');
    const late = await delayReply(t.page, '**/v1/rows/get');
    await press(dialog, 'Reload');
    await late.received;
    await saved(dialog, { credit: '7' });
    await late.deliver();
    assert.equal(await dialog.getByLabel('credit').inputValue(), '7');
  },

  async 'a row is deleted only as it was shown'(t) {
    const { page } = t;
    const dialog = await openRow(t, 'tenants', 'acme');
    await t.call('charge', { tenant: 'acme', cents: 1 });
    await press(dialog, 'Delete');
    const question = page.getByRole('dialog', { name: 'Delete', exact: true });
    await assert.rejects(t.paste(question), { status: 6 });
    await confirm(page, 'Delete');
    await says(question, /Nothing was changed/);
    await press(question, 'Close');
    await press(dialog, 'Reload');
    await until(async () => assert.equal(await dialog.getByLabel('credit').inputValue(), '999'));
    await press(dialog, 'Delete');
    await confirm(page, 'Delete');
    await says(dialog.getByRole('status'), /^Deleted/);
    await until(async () => assert.ok(await dialog.evaluate((element) => element.contains(document.activeElement))));
    assert.equal(await t.row('tenants', 'acme'), undefined);
    await t.raw('v1/rows/restore', Buffer.from(await dialog.locator('pre').innerText()));
    assert.equal((await t.row('tenants', 'acme')).credit, 999);
  },
};

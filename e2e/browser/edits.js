// The page never drops what the user has typed, or could undo.

const assert = require('node:assert/strict');
const { confirm, delayReply, fillFields, loseReply, openKey, openRow } = require('./cases.js');
const { press, says, until } = require('./kit.js');

const input = (within, label) => within.getByLabel(label, { exact: true });
const hasText = (within, label, text) => until(async () => assert.equal(await input(within, label).inputValue(), text));
const hasFocus = (locator) => until(async () => assert.ok(await locator.evaluate((element) => element === document.activeElement)));
const button = (within, name) => within.getByRole('button', { name, exact: true });
const acme = (t) => t.row('tenants', 'acme');

async function saved(within, fields) {
  for (const [label, text] of Object.entries(fields)) await input(within, label).fill(text);
  await press(within, 'Save');
  await says(within.getByRole('status'), /^Saved/);
}

// duringSave runs an action after the node has applied a Save, and before the page learns of it.
async function duringSave(page, within, url, action) {
  const late = await delayReply(page, url);
  await press(within, 'Save');
  await late.received;
  await action();
  await late.deliver();
  await says(within.getByRole('status'), /^Saved/);
}

async function reloaded(page, within, url) {
  const late = await delayReply(page, url);
  await press(within, 'Reload');
  await late.deliver();
}

module.exports = {
  async 'text that is typed during the Save of a row stays, and the next Save stores it'(t) {
    const dialog = await openRow(t, 'tenants', 'acme');
    await input(dialog, 'contact').fill('bob');
    await duringSave(t.page, dialog, '**/v1/rows/patch', async () => {
      await input(dialog, 'credit').fill('7');
      await input(dialog, 'contact').fill('bobb');
    });
    await t.page.keyboard.type('y');
    await hasText(dialog, 'contact', 'bobby');
    await saved(dialog, {});
    assert.partialDeepStrictEqual(await acme(t), { contact: 'bobby', credit: 7 });
  },

  async 'text that is typed during the Save of a key stays, is called unsaved, and the next Save stores it'(t) {
    await t.visit('keys');
    const editor = t.page.locator('.split > :last-child');
    await input(editor, 'Key').fill('k');
    for (const [url, sent, typed] of [['**/put', 'one', 'two'], ['**/txn', 'three', 'four']]) {
      await editor.getByLabel('Value').fill(sent);
      await duringSave(t.page, editor, url, () => editor.getByLabel('Value').fill(typed));
      assert.equal(await editor.getByLabel('Value').inputValue(), typed);
      await says(editor.getByRole('status'), /not saved yet/);
      await saved(editor, {});
      assert.equal(await t.call('get', { key: 'k' }), typed);
    }
  },

  async 'Reload after a conflict keeps the edits of a row, and the changes of others'(t) {
    const dialog = await openRow(t, 'tenants', 'acme');
    await t.raw('v1/rows/patch', { table: 'tenants', key: 'acme', row: { credit: 999, limits: { queued: 7 }, domains: ['new.example'] } });
    for (const [label, text] of Object.entries({ credit: '5000', contact: 'bob', limits: '{"running":20,"queued":100}' })) await input(dialog, label).fill(text);
    await press(dialog, 'Save');
    await says(dialog.getByRole('alert'), /^Nothing was changed/);
    await press(dialog, 'Reload');
    await hasText(dialog, 'domains', '["new.example"]');
    await hasText(dialog, 'credit', '5000');
    await says(dialog, /Now stored: 999/);
    await saved(dialog, {});
    assert.partialDeepStrictEqual(await acme(t), { credit: 5000, contact: 'bob', limits: { running: 20, queued: 7 }, domains: ['new.example'] });
    await input(dialog, 'credit').fill('1');
    await press(dialog, 'Discard edits');
    await hasText(dialog, 'credit', '5000');
  },

  async 'Reload after a conflict keeps the edits of a key, also of a deleted key'(t) {
    await t.call('put', { key: 'k', value: 'old' });
    const editor = await openKey(t, 'k');
    for (const [change, sentence] of [[() => t.call('put', { key: 'k', value: 'theirs' }), /Now stored: theirs/], [() => t.call('delete', { key: 'k' }), /does not exist/]]) {
      const mine = `mine, ${sentence.source.length}`;
      await editor.getByLabel('Value').fill(mine);
      await change();
      await press(editor, 'Save');
      await says(editor.getByRole('alert'), /nothing was done/);
      await reloaded(t.page, editor, '**/ttl');
      await says(editor, sentence);
      await saved(editor, {});
      assert.equal(await t.call('get', { key: 'k' }), mine);
    }
  },

  async 'a Save that fails after the user has opened another key brings its form back'(t) {
    await t.call('mput', { pairs: ['k', 'old', 'k2', 'other'] });
    const editor = await openKey(t, 'k');
    await t.call('put', { key: 'k', value: 'theirs' });
    await editor.getByLabel('Value').fill('mine');
    const late = await delayReply(t.page, '**/txn');
    await press(editor, 'Save');
    await press(t.page, 'k2');
    await hasText(editor, 'Key', 'k2');
    await late.deliver();
    await says(editor.getByRole('alert'), /has changed/);
    await hasText(editor, 'Key', 'k');
    assert.equal(await editor.getByLabel('Value').inputValue(), 'mine');
  },

  async 'Add 1 keeps a typed value'(t) {
    await t.call('put', { key: 'hits', value: 5 });
    const editor = await openKey(t, 'hits');
    await editor.getByLabel('Value').fill('100');
    await press(editor, 'Add 1');
    await says(editor.getByRole('status'), /^Incremented/);
    assert.equal(await editor.getByLabel('Value').inputValue(), '100');
    await says(editor, /Now stored: 6/);
    await press(editor, 'Discard edits');
    assert.equal(await editor.getByLabel('Value').inputValue(), '6');
  },

  async 'each Save keeps its Undo through a further Save, a Reload and a visit to another page'(t) {
    const before = await acme(t);
    const dialog = await openRow(t, 'tenants', 'acme');
    await saved(dialog, { credit: '5000' });
    await press(dialog, 'Save');
    await says(dialog.getByRole('alert'), /No field was changed/);
    assert.equal(await button(dialog, 'Undo').count(), 1);
    await saved(dialog, { contact: 'bob' });
    await reloaded(t.page, dialog, '**/v1/rows/get');
    await t.visit('operations');
    await t.visit('data/tenants');
    await press(t.page, 'Edited: acme');
    await button(dialog, 'Undo').last().click();
    await hasText(dialog, 'credit', '1000');
    await press(dialog, 'Redo');
    await hasText(dialog, 'credit', '5000');
    for (const [label, text] of [['contact', 'ann'], ['credit', '1000']]) {
      await button(dialog, 'Undo').first().click();
      await hasText(dialog, label, text);
    }
    assert.deepEqual(await acme(t), before);
  },

  async 'a Save whose reply was lost gets its Undo after a Reload'(t) {
    const dialog = await openRow(t, 'tenants', 'acme');
    await loseReply(t.page, '**/v1/rows/patch');
    await input(dialog, 'credit').fill('2000');
    await press(dialog, 'Save');
    await says(dialog.getByRole('alert'), /may have been applied/);
    await reloaded(t.page, dialog, '**/v1/rows/get');
    await saved(dialog, {});
    await press(dialog, 'Undo');
    await hasText(dialog, 'credit', '1000');
  },

  async 'a deleted row can be brought back after its dialog was closed, unless its key is taken'(t) {
    const { page, raw } = t;
    const before = await acme(t);
    const dialog = await openRow(t, 'tenants', 'acme');
    await press(dialog, 'Delete');
    await confirm(page, 'Delete');
    await says(dialog.getByRole('status'), /^Deleted/);
    await press(dialog, 'Close');
    await hasFocus(button(page, 'Edit: acme-eu'));
    await raw('v1/rows/put', { table: 'tenants', key: 'acme', row: { ...before, credit: 1 } });
    await press(page, 'Edited: acme');
    await hasText(dialog, 'credit', '1');
    await press(dialog, 'Undo');
    await says(dialog.getByRole('alert'), /was not restored/);
    await raw('v1/rows/delete', { table: 'tenants', key: 'acme' });
    await press(dialog, 'Undo');
    await says(dialog.getByRole('status'), /^Undone/);
    assert.deepEqual(await acme(t), before);
  },

  async 'typed text outlives Escape, another key and another page'(t) {
    const { page, visit } = t;
    await t.call('mput', { pairs: ['a', 'first', 'b', 'second'] });
    await visit('operations/CHARGE');
    await fillFields(page, { tenant: 'acme', cents: '12' });
    const dialog = await openRow(t, 'tenants', 'acme');
    await input(dialog, 'contact').fill('bob');
    await page.keyboard.press('Escape');
    const editor = await openKey(t, 'a');
    await editor.getByLabel('Value').fill('typed');
    await openKey(t, 'b');

    await visit('operations/CHARGE');
    await until(async () => assert.equal(await page.locator('[name=cents]').inputValue(), '12'));
    await openRow(t, 'tenants', 'acme');
    await hasText(dialog, 'contact', 'bob');
    await visit('keys');
    await press(editor, 'Edited: a');
    await until(async () => assert.equal(await editor.getByLabel('Value').inputValue(), 'typed'));
  },

  async 'an omitted field is set while other fields change, unless another writer has set it'(t) {
    const dialog = await openRow(t, 'tenants', 'acme');
    for (const fields of [{ remark: '"vip"' }, { limits: '{"running":10,"queued":100,"burst":3}' }]) {
      await t.call('charge', { tenant: 'acme', cents: 1 });
      await saved(dialog, fields);
    }
    assert.partialDeepStrictEqual(await acme(t), { credit: 998, remark: 'vip', limits: { burst: 3 } });
    await press(dialog, 'Close');

    await openRow(t, 'tenants', 'acme-eu');
    await t.raw('v1/rows/patch', { table: 'tenants', key: 'acme-eu', row: { remark: 'theirs' } });
    await input(dialog, 'remark').fill('"mine"');
    await press(dialog, 'Save');
    await says(dialog.getByRole('alert'), /^Nothing was changed.*theirs/);
    await assert.rejects(t.paste(dialog), { status: 6 });
  },

  async 'one Tab leads from a Save to its Undo'(t) {
    const dialog = await openRow(t, 'tenants', 'acme');
    await input(dialog, 'credit').fill('5000');
    await t.page.keyboard.press('Enter');
    await says(dialog.getByRole('status'), /^Saved/);
    await t.page.keyboard.press('Tab');
    await hasFocus(button(dialog, 'Undo'));
  },

  async 'closing the dialog returns to its row, also if the list is read again later'(t) {
    const { page } = t;
    const key = '{"tenant": "acme", "number": 70}';
    for (const isListLate of [false, true]) {
      const dialog = await openRow(t, 'jobs', key);
      const list = await delayReply(page, '**/v1/tables/jobs');
      await saved(dialog, { state: `late: ${isListLate}` });
      if (!isListLate) await list.deliver();
      await page.keyboard.press('Escape');
      await dialog.waitFor({ state: 'detached' });
      if (isListLate) await list.deliver();
      await says(page.getByRole('table'), new RegExp(`late: ${isListLate}`));
      await hasFocus(button(page, `Edit: ${key}`));
    }
  },
};

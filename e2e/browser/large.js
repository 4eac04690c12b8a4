// The row of 7 MB in web/testdata/tenants.

const assert = require('node:assert/strict');
const { confirm, openRow } = require('./cases.js');
const { press, says } = require('./kit.js');

const content = `${'resource "instance" "web" {}\n'.repeat(240e3)}the end`;

async function isStored({ row }, serial) {
  const found = await row('states', 'production');
  assert.ok(found.content === content, 'the content has changed');
  assert.equal(found.serial, serial);
}

async function open(t) {
  await t.call('store');
  return openRow(t, 'states', 'production');
}

module.exports = {
  async 'a field beside 7 MB is saved and undone without sending them'(t) {
    const { page } = t;
    const sizes = [];
    page.on('request', (request) => request.url().endsWith('/patch') && sizes.push(request.postData().length));
    const dialog = await open(t);
    await says(dialog, /content too long to edit here/);
    await dialog.getByLabel('serial').fill('13');
    await press(dialog, 'Save');
    await says(dialog.getByRole('status'), /^Saved\.$/);
    await isStored(t, 13);
    await press(dialog, 'Undo');
    await says(dialog.getByRole('status'), /^Undone/);
    await isStored(t, 12);
    assert.equal(await dialog.getByLabel('serial').inputValue(), '12');
    assert.ok(sizes.length === 2 && sizes.every((size) => size < 200), `${sizes}`);
  },

  async 'a row of 7 MB gets an expiry, is deleted, and is brought back'(t) {
    const dialog = await open(t);
    await dialog.getByLabel('Row expires').fill('2131-01-01T00:00:00Z');
    await press(dialog, 'Save');
    await says(dialog.getByRole('status'), /^Saved\.$/);
    await says(dialog, /No patch can undo this change[^]*Download all/);
    await press(dialog, 'Delete');
    await confirm(t.page, 'Delete');
    await says(dialog.getByRole('status'), /^Deleted/);
    assert.equal(await t.row('states', 'production'), undefined);
    await press(dialog, 'Undo');
    await says(dialog.getByRole('status'), /^Undone/);
    await isStored(t, 12);
    assert.equal(await dialog.getByLabel('Row expires').inputValue(), '2131-01-01T00:00:00Z');
  },
};

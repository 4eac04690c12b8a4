// One submission is one call, and a call that deletes everything asks first.

const assert = require('node:assert/strict');
const { confirm, delayReply, fillFields, holdLock, interceptOnce, loseReply, openKey, recordIDs } = require('./cases.js');
const { press, says, until } = require('./kit.js');

const result = (page) => page.locator('#page').getByRole('status');
const alert = (page) => page.locator('#page').getByRole('alert');
const credit = async ({ row }) => (await row('tenants', 'acme')).credit;

async function prepareCharge({ page, visit }) {
  await visit('operations/CHARGE');
  await fillFields(page, { tenant: 'acme', cents: '100' });
}

// secondClick is the second half of a double click, however much time has passed.
async function secondClick(page, button) {
  await button.hover();
  await page.mouse.down({ clickCount: 2 });
  await page.mouse.up({ clickCount: 2 });
}

module.exports = {
  async 'a double click on Run is one call, even if the call ends between the clicks'(t) {
    const { page } = t;
    const [ids, run] = [recordIDs(page, '/charge'), page.getByRole('button', { name: 'Run' })];
    await prepareCharge(t);
    await run.dblclick();
    await says(result(page), /"value": 900/);
    await secondClick(page, run);
    await run.click(); // which is meant as another call
    await says(result(page), /"value": 800/);
    assert.equal(await credit(t), 800);
    assert.equal(ids.length, 2);
    assert.ok(ids[0].length >= 32 && ids[0] !== ids[1]);
  },

  async 'a held Enter key is one call'(t) {
    const { page } = t;
    const ids = recordIDs(page, '/charge');
    await prepareCharge(t);
    await page.keyboard.down('Enter');
    await says(result(page), /"value": 900/);
    await page.keyboard.down('Enter');
    await page.keyboard.up('Enter');
    assert.deepEqual([await credit(t), ids.length], [900, 1]);
  },

  async 'Run sends nothing while its call hangs'(t) {
    const { page } = t;
    const [ids, held] = [recordIDs(page, '/charge'), []];
    await page.route('**/charge', (route) => held.push(route));
    await prepareCharge(t);
    await press(page, 'Run');
    await until(() => assert.equal(held.length, 1));
    await page.getByRole('button', { name: 'Run', disabled: true }).click({ force: true });
    await page.locator('[name=cents]').press('Enter');
    await held[0].continue();
    await says(result(page), /"value": 900/);
    assert.equal(ids.length, 1);
  },

  async 'a retry after a lost reply takes effect once, also after a refusal and a visit to another page'(t) {
    const { page } = t;
    const ids = recordIDs(page, '/charge');
    await loseReply(page, '**/charge');
    await prepareCharge(t);
    await press(page, 'Run');
    await says(alert(page), /not responding.*may have been applied/);
    await interceptOnce(page, '**/charge', (route) => route.fulfill({ status: 503, json: { error: 'there is no leader', code: 'unavailable', outcome: 'not_applied' } }));
    await press(page, 'Run');
    await says(alert(page), /no leader.*may have been applied/);
    await t.visit('data/tenants');
    await says(page.getByRole('table'), /acme\s+900/);
    await prepareCharge(t);
    await press(page, 'Run');
    await says(result(page), /took effect once[^]*"value": 900/);
    assert.deepEqual([await credit(t), ids.length, new Set(ids).size], [900, 3, 1]);
  },

  async 'the late reply to a settled call leaves the id of the next submission alone'(t) {
    const { page } = t;
    const late = await delayReply(page, '**/charge');
    await prepareCharge(t);
    // A form sends nothing while its call hangs, so another part of the page must have sent the same call.
    await page.evaluate(() => import('./ui/submit.js').then(({ submit }) => void submit('charge', { tenant: 'acme', cents: 100 })));
    await late.received;
    await press(page, 'Run');
    await says(result(page), /took effect once/);
    await loseReply(page, '**/charge');
    await press(page, 'Run');
    await says(alert(page), /may have been applied/);
    await late.deliver();
    await press(page, 'Run');
    await says(result(page), /"value"/);
    assert.equal(await credit(t), 800);
  },

  async 'a retry is refused once the cluster may have forgotten its id'(t) {
    const { page } = t;
    await loseReply(page, '**/charge');
    await prepareCharge(t);
    await press(page, 'Run');
    await says(alert(page), /may have been applied/);
    await page.clock.setFixedTime(Date.now() + 3600e3);
    await press(page, 'Run');
    await says(alert(page), /too late to retry/);
    assert.equal(await credit(t), 900);
  },

  async 'Add 1, Save, Delete and Break take effect once'(t) {
    const { page, call } = t;
    await call('put', { key: 'hits', value: 1 });
    const editor = await openKey(t, 'hits');
    await editor.getByRole('button', { name: 'Add 1' }).dblclick();
    await says(editor.getByRole('status'), /Incremented/);
    await secondClick(page, editor.getByRole('button', { name: 'Add 1' }));
    async function retried(within, button, path) {
      await loseReply(page, path);
      await press(within, button);
      await says(within.getByRole('alert'), /may have been applied/);
      await press(within, button);
    }
    await retried(editor, 'Add 1', '**/txn');
    await says(editor.getByRole('status'), /^Incremented.*took effect once/);
    assert.equal(await call('get', { key: 'hits' }), 3);
    await editor.getByLabel('Value').fill('7');
    await retried(editor, 'Save', '**/txn');
    await says(editor.getByRole('status'), /^Saved/);
    await press(editor, 'Delete');
    await retried(page.getByRole('dialog'), 'Delete', '**/txn');
    await says(editor.getByRole('status'), /^Deleted/);

    await holdLock(t, 'once');
    await t.visit('locks');
    await press(page.getByRole('region', { name: 'All claims' }), 'Break: once');
    await retried(page.getByRole('dialog'), 'Break', '**/lease.break');
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    assert.deepEqual((await call('lease.locks', { prefix: 'once' })).claims.map((claim) => claim.host), ['web2', 'web3']);
  },

  async 'every way to delete everything asks first'(t) {
    const { page, call, visit } = t;
    await call('put', { key: 'precious', value: 1 });
    const ways = [
      ['DELETE_PREFIX', { prefix: 'p' }], ['REDIS', { args: '["flushall"]' }], ['EVAL', { script: 'return redis.call(ARGV[1])', args: '["FLUSHDB"]' }],
      ['TXN', { else: '[{"Flush":{}}]' }], ['PURGE_JOBS', {}], ['NEW_SEASON', {}], ['FLUSH', {}],
    ];
    for (const [name, fields] of ways) {
      await visit(`operations/${name}`);
      await says(page.locator('.menu > :last-child h2'), new RegExp(`^${name} `));
      await fillFields(page, fields);
      await press(page, 'Run');
      await says(page.getByRole('dialog'), /may delete a lot of data/);
      await secondClick(page, page.getByRole('button', { name: `Run ${name}` }));
      await press(page, 'Cancel');
    }
    assert.equal(await call('get', { key: 'precious' }), 1);
    assert.equal((await t.row('jobs', { tenant: 'acme', number: 1 })).state, 'done');
    await press(page, 'Run');
    await confirm(page, 'Run FLUSH');
    await says(result(page), /"deleted": 1,/);

    await visit('operations/DELETE_PREFIX');
    await fillFields(page, { prefix: 'p' });
    await page.locator('[name=dry_run]').selectOption('true');
    await press(page, 'Run');
    await says(result(page), /"keys": 0,/);
  },
};

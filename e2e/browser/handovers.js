// Save and Undo on the page of n1 while the leader changes. pids has the processes of n1, n2 and n3.

const assert = require('node:assert/strict');
const { interceptOnce, openRow } = require('./cases.js');
const { healthy, press, says, until } = require('./kit.js');

const leaderOf = (page) => until(async () => (await page.locator('h1').innerText()).match(/(n\d) leads/)[1]);

async function makeLeader({ page, raw }, member) {
  await until(async () => {
    await raw('v1/members/make-leader', { member });
    assert.equal(await leaderOf(page), member);
  });
}

// pauseLeader stops n2 until another member leads. It calls during once n2 has stopped.
async function pauseLeader({ page, pids }, during) {
  process.kill(pids[1], 'SIGSTOP');
  try {
    await during();
    await says(page.locator('h1'), /n[13] leads/);
  } finally {
    process.kill(pids[1], 'SIGCONT');
  }
}

// Each change has the member that leads before it, and handles the request of the page.
const changes = {
  'the leader stops before it gets the request': ['n2', (t, route) => pauseLeader(t, () => route.continue())],
  'the leader stops after it has applied the request, whose reply is lost': ['n2', async (t, route) => {
    await route.fetch();
    await pauseLeader(t, () => route.abort('connectionreset'));
  }],
  'the node of the page hands over': ['n1', (t, route) => Promise.all([makeLeader(t, 'n3'), route.continue()])],
};

// pressDuring presses a button while the leader changes, and again after each error, as the page advises.
async function pressDuring(t, dialog, name, [leader, handle], result) {
  await says(t.page.locator('h1'), healthy);
  await makeLeader(t, leader);
  const changed = Promise.withResolvers();
  await interceptOnce(t.page, '**/v1/rows/patch', (route) => handle(t, route).then(changed.resolve, changed.reject));
  await press(dialog, name);
  await changed.promise;
  await until(async () => {
    if (await dialog.locator('[role=alert]:not(:empty)').count() && await dialog.locator('[role=status]:empty').count()) await press(dialog, name);
    assert.match(await dialog.locator('[role=status]').innerText(), result);
  });
}

module.exports = Object.fromEntries(Object.entries(changes).map(([when, change]) => [
  `Save and Undo take effect once if ${when}`,
  async (t) => {
    const before = await t.row('tenants', 'acme');
    const isStored = (row) => until(async () => assert.deepEqual(await t.row('tenants', 'acme'), row));
    const dialog = await openRow(t, 'tenants', 'acme');
    const credit = dialog.getByLabel('credit');
    await credit.fill('5000');
    await pressDuring(t, dialog, 'Save', change, /^Saved/);
    await isStored({ ...before, credit: 5000 });
    assert.deepEqual([await credit.inputValue(), await dialog.getByRole('button', { name: 'Undo' }).count()], ['5000', 1]);

    await pressDuring(t, dialog, 'Undo', change, /^Undone/);
    await isStored(before);
    await until(async () => assert.equal(await credit.inputValue(), '1000'));
  },
]));

// The pages before there is a cluster, during its outages, and after them.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const { confirm, delayReply, holdLock } = require('./cases.js');
const { healthy, logIn, pictures, press, says, until } = require('./kit.js');
const { names, voters, withNodes } = require('./nodes.js');

const region = (page, name) => page.getByRole('region', { name, exact: true });
const memberRow = (page, name) => page.getByRole('row').filter({ has: page.locator('b').getByText(name, { exact: true }) });
const liveButtons = (page, name) => page.getByRole('button', { name, disabled: false });
const addAdmin = (nodes) => nodes.cli("users set admin 'on ~* +@all' --generate-password");
const backupFlags = (nodes) => ['--backup-to', nodes.file('backups'), '--backup-every', '1s'];

module.exports = withNodes({
  async 'with a secret, the page before init advises init, and asks for a login after it'({ page, nodes, open }) {
    await nodes.start(['n1'], { hasSecret: true });
    await open('cluster', 'https');
    await says(page.locator('main'), /no cluster yet[^]*quorate init --secret-file[^]*has had data, do not/);
    assert.doesNotMatch(await page.locator('main').innerText(), /users set|Password/);
    await pictures(page, 'no-cluster');
    await press(page, 'Log in as root, or with the password of the node');
    await page.getByLabel('User').fill('adm');

    await until(() => nodes.cli('init'));
    await says(page.locator('main'), /requires a login[^]*users set/);
    assert.equal(await page.getByLabel('User').inputValue(), 'adm');
    await logIn(page, 'admin', addAdmin(nodes));
    await says(page.locator('h1'), /^1 of 1 voters/);
  },

  async 'before init, the headline is short, and the command is there once and can be copied'({ page, nodes, open, paste }) {
    await nodes.start(['n1']);
    await open('cluster');
    await says(page.locator('main'), /billing init --addr/);
    assert.equal(await page.locator('h1').innerText(), 'This node has no cluster yet');
    const text = await page.locator('main').innerText();
    assert.doesNotMatch(text, /`|in Go/);
    assert.equal(text.match(/\binit\b/g).length, 1);
    await pictures(page, 'waiting');
    await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
    await press(region(page, 'What to do'), 'Copy');
    assert.match(await page.evaluate(() => navigator.clipboard.readText()), /^\.\/billing init --addr \S+$/);
    await paste(region(page, 'What to do'));
    await says(page.locator('h1'), /^1 of 1 voters/);
    assert.ok(await region(page, 'What to do').isHidden());
  },

  async 'before init, the backups are unknown'({ page, nodes, open }) {
    await nodes.start(['n1'], { flags: backupFlags(nodes) });
    await open('cluster');
    await says(page.locator('#facts'), /Backups\s+unknown/);
  },

  async 'a mistyped password during an outage is sent once, and the right one then works'({ page, nodes, open }) {
    await nodes.found(voters, { hasSecret: true });
    const password = addAdmin(nodes);
    await open('cluster', 'https');
    await logIn(page, 'admin', password);
    await press(page, 'Log out'); // so n1 knows the user
    await nodes.kill('n2', 'n3');
    let typos = 0;
    page.on('request', (request) => { if (request.headers().authorization === `Basic ${btoa('admin:typo')}`) typos++; });
    await logIn(page, 'admin', 'typo');
    await says(page.locator('main'), /does not recognize the user or password/);
    await logIn(page, 'admin', password);
    await says(page.locator('h1'), /no majority/);
    await says(memberRow(page, 'n2'), /voter/);
    assert.equal(typos, 1);
  },

  async 'the login shows its progress instead of the last error'({ page, nodes, open }) {
    await nodes.found(['n1'], { hasSecret: true });
    await open('cluster', 'https');
    await logIn(page, 'admin', 'first guess');
    await says(page.getByRole('alert'), /wrong/);
    const { received, deliver } = await delayReply(page, '**/v1/events');
    await logIn(page, 'admin', 'second guess');
    await received;
    assert.doesNotMatch(await page.locator('#login').innerText(), /wrong/);
    await says(page.locator('#login'), /Checking/);
    await deliver();
    await says(page.getByRole('alert'), /wrong/);
    assert.doesNotMatch(await page.locator('#login').innerText(), /Checking/);
  },

  async 'a node that restarts without a majority knows the last backup'({ page, nodes, open }) {
    await nodes.found(voters, { flags: backupFlags(nodes) });
    await until(() => assert.match(nodes.cli('status'), /newest backup as of/));
    nodes.cli('put written later');
    await until(() => assert.ok(fs.readdirSync(nodes.fullPath('backups')).filter((name) => name.endsWith('.qbk')).length > 1));
    await nodes.kill(...voters);
    await nodes.restart('n1');
    await open('cluster');
    await says(page.locator('#facts'), /Backups\s+made by n1, newest known backup as of \d/);
    await says(page.locator('#facts'), /Jobs\s+unknown/);
    for (const command of ['status', 'top -n 1']) assert.match(nodes.outputOf(command), /newest known backup as of \d/);
    assert.match(nodes.outputOf('status'), /leader unknown/);
  },

  async 'a backup folder that was moved away needs attention'({ page, nodes, open }) {
    await nodes.found(['n1'], { flags: backupFlags(nodes) });
    await open('cluster');
    await says(page.locator('#facts'), /newest backup as of/);
    fs.renameSync(nodes.fullPath('backups'), nodes.fullPath('moved'));
    await says(page.locator('#attention'), /backups have vanished/);
    await says(page.locator('.events'), /backups have vanished/);
    await says(page.locator('h1.warning'), /^1 of 1/);
    assert.match(nodes.cli('status'), /warning +backups have vanished/);
  },

  async 'without a leader, a standby stays one, and the living differ from the dead'({ page, nodes, open }) {
    await nodes.found(names);
    nodes.cli('members make-leader n2');
    await open('cluster');
    await says(memberRow(page, 'n4'), /standby/);
    await nodes.kill('n2', 'n3');
    await says(page.locator('#attention'), /no majority[^]*n1 cannot serve[^]*n4 cannot serve/);
    assert.match(await memberRow(page, 'n4').innerText(), /standby/);
    const color = (name) => memberRow(page, name).locator('.badge').evaluate((badge) => badge.ownerDocument.defaultView.getComputedStyle(badge).color);
    assert.notEqual(await color('n1'), await color('n2'));
    assert.match(await memberRow(page, 'n1').innerText(), /cannot serve/);
    assert.match(await memberRow(page, 'n2').innerText(), /does not answer[^]*unknown/);
    assert.equal(await liveButtons(page, /^(Remove|Make leader)/).count(), 0);
    for (const command of ['status', 'top -n 1']) assert.match(nodes.outputOf(command), /^n2 .*voter +- +unknown[^]*^n4 .*standby/m);
    await pictures(page, 'no-majority');
  },

  async 'a restart logs no member as having joined'({ page, nodes, open }) {
    await nodes.found(names);
    nodes.cli('members make-leader n2');
    await nodes.kill('n1');
    await nodes.restart('n1');
    await open('cluster');
    await says(page.locator('h1.ok'), healthy);
    assert.doesNotMatch(await page.locator('.events').innerText(), /joined|and votes|knows no voters|to be filled/);
  },

  async 'a demotion is logged'({ page, nodes, open }) {
    await nodes.found(voters);
    await open('cluster');
    await says(page.locator('h1.ok'), healthy);
    nodes.cli('members set-voters 1');
    for (const name of ['n2', 'n3']) await says(page.locator('.events'), new RegExp(`${name} has given up its vote and is a standby`));
  },

  async 'no claim can be broken without a majority, or while the node is gone'(t) {
    const { page, nodes, open } = t;
    await nodes.found(voters);
    await holdLock(t, 'report');
    await open('locks');
    for (const [lost, headline] of [[['n2', 'n3'], /no majority/], [['n1'], /not responding/]]) {
      await says(region(page, 'All claims'), /report\s+held/);
      await nodes.kill(...lost);
      await says(page.locator('h1'), headline);
      await until(async () => assert.equal(await liveButtons(page, /^Break/).count(), 0));
      assert.doesNotMatch(await page.locator('#page').innerText(), /web1|No claims/);
      await nodes.restart(...lost);
    }
    await says(region(page, 'All claims'), /report\s+held/);
  },

  async 'a second page whose claims have ended does not deny the first'({ page, call, nodes, open }) {
    await nodes.found(['n1']);
    const [stays, ends] = [await call('lease.open', { ttl: '1h' }), await call('lease.open', { ttl: '1h' })];
    for (let i = 10; i < 40; i++) await call('lease.acquire', { name: `job:${i}`, session: i < 13 ? stays : ends });
    await open('locks');
    const claims = region(page, 'All claims');
    await press(claims, 'Next');
    await says(claims, /job:39/);
    await call('lease.close', { session: ends });
    await says(region(page, 'Locks'), /\b3 held/);
    await until(async () => assert.doesNotMatch(await claims.innerText(), /job:39/));
    assert.match(await claims.innerText(), /No more claims/);
    await press(claims, 'Previous');
    await says(claims, /job:10[^]*job:12/);
  },

  async 'a search for locks has an address, and its failure removes the previous claims'(t) {
    const { page, nodes, open } = t;
    await nodes.found(['n1']);
    for (const name of ['report', 'sync']) await holdLock(t, name);
    await open('locks?prefix=sy');
    const claims = region(page, 'All claims');
    await says(page.locator('#page'), /1 held[^]*All claims[^]*sync\s+held/);
    await page.route('**/lease.locks', (route) => (route.request().postData().includes('"re"') ? route.abort() : route.fallback()));
    await page.getByLabel('Prefix').fill('re');
    await press(page, 'Search');
    await says(claims, /not responding/);
    assert.doesNotMatch(await claims.innerText(), /sync/);
    await page.goBack();
    await says(claims, /sync\s+held/);
    assert.equal(await page.getByLabel('Prefix').inputValue(), 'sy');
  },

  async 'the members of a node that is gone are marked as old, and their buttons are off'({ page, nodes, open }) {
    await nodes.found(voters);
    await open('cluster');
    await says(memberRow(page, 'n2'), /now/);
    await nodes.kill('n1');
    await says(page.locator('h1'), /not responding/);
    assert.equal(await liveButtons(page, /^(Remove|Make leader)/).count(), 0);
    assert.doesNotMatch(await memberRow(page, 'n2').innerText(), /\bnow\b/);
  },

  async 'after Remove on its own node, the page says so'({ page, nodes, open }) {
    await nodes.found(names);
    await open('cluster');
    await press(page, 'Remove: n1');
    await confirm(page, 'Remove');
    await page.locator('#page.stale').waitFor({ state: 'attached' });
    await page.waitForEvent('requestfailed'); // the port is closed
    assert.equal(await page.locator('h1').innerText(), 'n1 was removed from the cluster, and has stopped');
    await says(page.locator('#advice'), /Continue on another member: n2, n3, n4\.$/);
    assert.equal(await memberRow(page, 'n1').count(), 0);
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    await pictures(page, 'removed');
  },

  async 'a long name of a node does not widen the page'({ page, nodes, open }) {
    await nodes.found(['n1'], { flags: ['--name', 'quorate0production0europe0west0database0node0number0one'] });
    await page.setViewportSize({ width: 360, height: 640 });
    await open('cluster');
    await says(page.locator('h1'), /one leads/);
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 360);
    await pictures(page, 'long-name');
  },

  async 'schedules and outboxes show their backlog and their oldest failure'({ page, call, nodes, open, paste }) {
    const tenant = "it's `<b>` $HOME";
    await nodes.found(['n1'], { env: ['BACKLOG=1'] });
    await call('dun', { tenant });
    await open('cluster');
    const [schedule, outbox] = ['reminders.send', 'mail'].map((name) => memberRow(page, name));
    await says(schedule, /schedule\s+1\s+1\s+.* ago in reminders/);
    await says(outbox, /outbox\s+3\s+1\s+.* ago in mail/);
    for (const row of [schedule, outbox]) assert.ok((await paste(row)).includes('$HOME'));
    assert.match(nodes.cli('top -n 1'), /backlog +schedule reminders.send \(backlog 1, 1 failed, the oldest is "it.* in table reminders/);
    await pictures(page, 'backlog');
    await schedule.getByRole('link', { name: 'reminders' }).click();
    await says(page.getByRole('table'), /it's `<b>` \$HOME/);
  },

  async 'a frozen copy is marked on every page, however far it is scrolled'({ page, call, nodes, open }) {
    await nodes.found(['n1']);
    await call('seed');
    nodes.cli(`backup ${nodes.file('copy.qbk')}`);
    await nodes.exec('n1', ['backup', 'open', nodes.file('copy.qbk'), '--temp-dir', nodes.file('')]);
    await page.setViewportSize({ width: 360, height: 640 });
    for (const hash of ['locks', 'keys', 'operations', 'data/jobs', 'cluster']) {
      await open(hash);
      await says(page.locator('h1'), /frozen copy/);
      await says(page.getByRole('note'), /^Frozen at \d{4}-\S+Z\. /);
      await page.locator('main').evaluate((main) => main.scrollIntoView({ block: 'end' }));
      assert.equal((await page.getByRole('note').boundingBox()).y, 0);
    }
    assert.doesNotMatch(await page.locator('#facts').innerText(), /--backup-to/);
    await pictures(page, 'frozen');
  },
});

// Browser tests of health history and key history, against a cluster with default-deny ACLs.

import assert from 'node:assert/strict'
import {statSync} from 'node:fs'
import {join} from 'node:path'
import {after, before, test} from 'node:test'
import {assertAccessible, launch, newTab, visit} from './chromium.js'
import {Cluster, until} from './cluster.js'

const cluster = new Cluster('11111111-2222-4333-8444-555555555555')
const browserErrors = []
let browser, page

const key = 'config/checkout/database.json'
const good = '{\n  "host": "10.0.3.4",\n  "port": 5432,\n  "pool": 20\n}', bad = good.replace('5432', '5433')

const open = (address, tab = page) => visit(tab, cluster.url('web1') + 'ui/', address)
const expectText = (text, tab = page) => tab.getByText(text).filter({visible: true}).first().waitFor()
const press = name => page.getByRole('button', {name, exact: true}).last().click() // the dialog comes last in the DOM
const remove = path => cluster.request(path, 's1', {method: 'DELETE'})

/** Presses a button of the dialog and waits for the dialog to close. */
async function submit(name) {
  await page.locator('dialog[open]').getByRole('button', {name, exact: true}).click()
  await page.locator('dialog[open]').waitFor({state: 'detached'})
}

/** Opens a tab and signs in. */
async function signedIn(secret) {
  const tab = await newTab(browser, browserErrors)
  await open('services', tab)
  await tab.getByRole('button', {name: 'Sign in', exact: true}).click()
  await tab.locator('dialog[open]').getByLabel('Secret').fill(secret)
  await Promise.all([tab.waitForEvent('load'), tab.getByRole('button', {name: 'Use this token'}).click()])
  return tab
}

/** Sets the status of the checkout service, and waits until the catalog has it. */
async function setCheckout(Status, Output) {
  for (const agent of ['web1', 'web2']) await cluster.put('agent/check/update/http-checkout', {Status, Output}, agent)
  await until(`checkout is ${Status}`, async () => (await cluster.get('health/checks/checkout')).every(check => check.Status === Status))
}

before(async () => {
  await cluster.up()
  await cluster.populate()
  await cluster.put('kv/' + key, good)
  await until('history is being recorded', async () => (await cluster.get('history/health')).Recording)
  browser = await launch()
  page = await signedIn(cluster.token)
})

after(async () => {
  await browser?.close()
  await cluster.down()
})

test('an untracked key offers to track its folder', async () => {
  await open('kv/' + key)
  await expectText('This key is not tracked')
  await press('Track changes…')
  assert.equal(await page.getByLabel('Key prefix').inputValue(), 'config/checkout/')
  await page.getByLabel('Key prefix').fill('config/')
  await submit('Track')
  await expectText('Tracking config/ since')
})

// This is the walkthrough in docs/manual/incident.md.
test('a failing service leads to the key change that broke it, which can be undone', async () => {
  await cluster.put('kv/config/web/banner', 'Free shipping today')
  await cluster.put('kv/' + key, bad)
  await setCheckout('critical', 'dial tcp 10.0.3.4:5433: connection refused')
  await cluster.put('kv/config/web/port', '8081') // too late to be the cause
  await open('cluster')
  await page.locator('.banner').getByRole('link', {name: 'checkout'}).click()
  await expectText('Failing since')
  await page.locator('.band .critical').nth(1).waitFor()
  const causes = page.locator('.failure a.mono')
  await until('the changes before the failure are listed', async () => (await causes.allTextContents()).join() === `${key},config/web/banner`)
  await assertAccessible(page)
  await causes.first().click()
  await page.locator('.detail .diff .added', {hasText: '"port": 5433'}).waitFor()
  await page.locator('.row[aria-current]', {hasText: key}).waitFor()
  await assertAccessible(page)
  if (process.env.PICTURE) await savePicture(join(process.env.PICTURE, '../incident.png'))
  await press('Undo this change…')
  await page.locator('dialog .diff .added', {hasText: '"port": 5432'}).waitFor()
  await page.locator('dialog code', {hasText: 'praetor kv revert'}).waitFor()
  await assertAccessible(page)
  await submit('Revert 1 key')
  assert.equal(await cluster.value(key), good)
  await setCheckout('passing', 'GET /health: 200 OK')
  await page.locator('.row', {hasText: 'went from critical to passing'}).first().waitFor()
})

async function savePicture(path) {
  const viewport = page.viewportSize()
  await page.setViewportSize({width: 1160, height: 570})
  await page.locator('.toast').waitFor({state: 'detached'})
  await page.screenshot({path})
  assert(statSync(path).size < 200_000)
  await page.setViewportSize(viewport)
}

test('a revert fails if the key changes after the preview', async () => {
  await open('kv/config/web/port')
  await page.locator('.diff .added', {hasText: '8081'}).waitFor()
  await press('Undo this change…')
  await page.locator('dialog .diff .added', {hasText: '8080'}).waitFor()
  await cluster.put('kv/config/web/port', '8082')
  await press('Revert 1 key')
  await expectText('someone else made a change first')
  await submit('Cancel')
  assert.equal(await cluster.value('config/web/port'), '8082')
})

test('a deleted folder is found with the keyboard and restored', async () => {
  await remove('kv/config/web/?recurse')
  await open('kv/config/web/port')
  await page.locator('.diff .removed', {hasText: '8082'}).waitFor() // a deleted key still has its history
  await page.locator('#main').press('g')
  await page.keyboard.press('h')
  await page.locator('.row.record').first().filter({hasText: '3 keys deleted'}).waitFor()
  await page.keyboard.press('j')
  await page.locator('.detail h2', {hasText: 'config/web/'}).waitFor()
  await page.getByRole('button', {name: 'Undo this change…'}).press('Enter')
  await submit('Revert 3 keys')
  assert.equal(await cluster.value('config/web/port'), '8082')
})

test('markup stays text, and binary values are shown as hex', async () => {
  const markup = '<img src=x onerror=alert(1)>'
  await cluster.put('kv/config/' + encodeURIComponent(markup), markup)
  await open('history/kv/config/' + encodeURIComponent(markup))
  await page.locator('.diff', {hasText: markup}).waitFor()
  assert.equal(await page.locator('main img').count(), 0)
  await cluster.put('kv/config/' + encodeURIComponent(markup), Uint8Array.of(0x89, 0x50, 0, 255))
  await page.locator('.diff .added', {hasText: '89 50 00 ff'}).waitFor()
})

test('a service that no longer exists still has its history', async () => {
  for (const agent of ['web1', 'web2']) await cluster.put('agent/service/deregister/search', '', agent)
  await open('services/search')
  for (const node of ['web1', 'web2']) await expectText(`search on ${node} was deregistered`)
  assert.equal(await page.locator('.band').count(), 2)
})

test('the pages fit a phone screen, and are accessible in the dark theme', async () => {
  const viewport = page.viewportSize()
  await page.setViewportSize({width: 375, height: 740})
  await page.emulateMedia({colorScheme: 'dark'})
  for (const [address, selector] of [['history', '.row.record'], ['history/kv/' + key, '.diff'], ['history/node/web1', '.band'], ['history/tracked', '.prefixes li']]) {
    await open(address)
    await page.locator(selector).first().waitFor()
    assert.equal(await page.evaluate(() => Math.max(...[...document.querySelectorAll('html, .detail')].map(element => element.scrollWidth))), 375, address)
    await assertAccessible(page)
  }
  await page.setViewportSize(viewport)
})

test('a token sees only the history of what it may read', async () => {
  const {ID} = await cluster.put('acl/policy', {Name: 'web', Rules: 'key_prefix "config/web/" { policy = "read" }'})
  const tab = await signedIn((await cluster.put('acl/token', {Policies: [{ID}]})).SecretID)
  await open('history/kv/' + key, tab)
  await expectText('To see this history, you need key:read', tab)
  await open('history/kv/config/web/port', tab)
  await tab.getByRole('button', {name: 'Undo this change…'}).click()
  await tab.locator('dialog').getByText('key:write').waitFor()
  await tab.close()
})

test('old values can be purged, and tracking can be stopped', async () => {
  await open('kv/' + key)
  await page.locator('.diff', {hasText: '5433'}).waitFor()
  await press('Purge history…')
  await submit('Purge')
  await page.locator('.diff', {hasText: '5433'}).waitFor({state: 'detached'})
  await page.getByText('Some older records are no longer available').click()
  await expectText('were purged')
  await press('Stop tracking…')
  await submit('Stop tracking')
  await expectText('This key is not tracked')
})

test('the page explains why a cluster with old servers has no history', async () => {
  const tab = await newTab(browser, browserErrors)
  await tab.route('**/ui/live?*', route => {
    const ask = new URL(route.request().url()).searchParams.getAll('ask').findIndex(path => path.startsWith('/v1/history/health'))
    return route.fulfill({body: JSON.stringify({ask, status: 200, leader: true, age: 0, index: '', body: {Recording: false, Events: []}}) + '\n'})
  })
  await open('history', tab)
  await expectText('This cluster does not record history', tab)
  await tab.close()
})

test('the browser reported no errors', () => assert.deepEqual(browserErrors, []))

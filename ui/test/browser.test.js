// Browser tests of the whole page against a three-server cluster.

import assert from 'node:assert/strict'
import {execFileSync} from 'node:child_process'
import {createServer, request} from 'node:http'
import {statSync} from 'node:fs'
import {dirname} from 'node:path'
import {after, before, test} from 'node:test'
import {assertAccessible, launch, newTab, visit} from './chromium.js'
import {Cluster, timeout, until} from './cluster.js'

const cluster = new Cluster()
/** @type {import('playwright-core').Browser} */
let browser
/** @type {import('playwright-core').Page} */
let page
/** Errors that the browser reported. @type {string[]} */
const browserErrors = []

/** @param {string} address @param {string} [agent] */
const open = (address, agent = 's1') => visit(page, cluster.url(agent) + 'ui/', address)

/** @param {string} text */
const expectText = text => page.getByText(text).filter({visible: true}).first().waitFor()

/** Saves the edited key, waits for the draft to be cleared, and returns the stored value.
 * @param {string} key @param {string} [dc] */
async function save(key, dc = 'dc1') {
  await page.getByRole('button', {name: 'Save', exact: true}).click()
  await page.getByRole('button', {name: 'Discard'}).waitFor({state: 'detached'})
  return cluster.value(key, dc)
}

/** Returns the text field that holds a key's value. @param {string} key */
const valueField = key => page.getByRole('textbox', {name: 'Value of ' + key})

before(async () => {
  await cluster.up()
  await cluster.populate()
  browser = await launch()
  page = await newTab(browser, browserErrors)
})

after(async () => {
  await browser?.close()
  await cluster.down()
})

test('an open page shows a service becoming critical', async () => {
  await open('services/web')
  await expectText('2 instances')
  await expectText('services are healthy') // the page must see the healthy state first
  await cluster.put('agent/check/update/http-web', {Status: 'critical', Output: 'connection refused'}, 'web2')
  await expectText('web is failing on web2')
  await page.locator('.instance.critical', {hasText: 'connection refused'}).waitFor()
  await cluster.put('agent/check/update/http-web', {Status: 'passing', Output: '200 OK'}, 'web2')
  await expectText('services are healthy')
})

test('the worst outage is first, and maintenance is not a failure', async () => {
  const setSearch = (/** @type {string} */ Status) => Promise.all(['web1', 'web2'].map(agent => cluster.put('agent/check/update/http-search', {Status, Output: 'no shards'}, agent)))
  await cluster.put('agent/service/maintenance/api?enable=true', '', 'web1')
  await cluster.put('agent/check/update/http-redis', {Status: 'critical'}, 'web1')
  await setSearch('critical')
  await open('services/search')
  await page.locator('.banner', {hasText: /search has no working instance.*redis is failing.*api is in maintenance/}).waitFor()
  await until('the list is sorted', async () => (await page.locator('.row > b').allTextContents()).slice(0, 3).join() === 'search,redis,api')
  await page.locator('.row.maintenance', {hasText: 'api'}).waitFor()
  await page.locator('.instance .checks', {hasText: 'no shards'}).getByText('http-search').waitFor()
  await cluster.put('agent/service/maintenance/api?enable=false', '', 'web1')
  await cluster.put('agent/check/update/http-redis', {Status: 'passing'}, 'web1')
  await setSearch('passing')
  await expectText('services are healthy')
})

test('concurrent edits of a key lose no data', async () => {
  await open('kv/config/web/banner')
  await valueField('config/web/banner').fill('Free shipping today')
  await cluster.put('kv/config/web/banner?flags=9', 'Free shipping in June')
  await expectText('Someone else changed this key')
  assert(await page.getByRole('button', {name: 'Save'}).isDisabled(), 'Save must be disabled until the conflict is resolved')
  await page.getByRole('button', {name: 'Keep mine'}).click()
  assert.equal(await save('config/web/banner'), 'Free shipping today')
})

test('editing preserves flags, line endings and binary values', async () => {
  await cluster.put('kv/dos?flags=18446744073709551615', 'one\r\ntwo\r\n')
  await open('kv/dos')
  await valueField('dos').press('Control+End')
  await page.keyboard.type('three')
  await page.keyboard.press('Control+s')
  await until('the key is saved', async () => await cluster.value('dos') === 'one\r\ntwo\r\nthree')
  assert.match(await (await cluster.request('kv/dos', 's1')).text(), /"Flags":18446744073709551615,/)
  await cluster.put('kv/picture', Uint8Array.from([0x89, 0x50, 0x4e, 0x47, 0, 255]))
  await open('kv/picture')
  await expectText('89 50 4e 47 00 ff')
  await page.getByRole('button', {name: 'Edit as hex'}).click()
  const value = valueField('picture')
  await value.fill('89 50 4e 4')
  await expectText('A digit is missing')
  assert(await page.getByRole('button', {name: 'Save'}).isDisabled(), 'half a byte cannot be saved')
  await value.fill('89 50 4e 48\n00 FF 01')
  await save('picture')
  const saved = await (await cluster.request('kv/picture?raw', 's1')).arrayBuffer()
  assert.deepEqual([...new Uint8Array(saved)], [0x89, 0x50, 0x4e, 0x48, 0, 255, 1])
})

test('the tree shows the path to a key at any depth', async () => {
  const row = (/** @type {string} */ text) => page.locator('.row', {hasText: text}).waitFor()
  const key = (/** @type {number} */ depth) => Array.from({length: depth}, (_, i) => `level${i + 1}/`).join('') + 'leaf'
  await cluster.put('kv/' + key(9), '')
  await cluster.put('kv/level1/beside', '')
  await open('kv/' + key(9))
  await row('level9/')
  await row('beside') // the folder listings have arrived
  await open('events')
  await cluster.put('kv/' + key(40), '') // makes some of the cached listings stale
  await open('kv/' + key(40))
  await row('level40/')
  await page.locator('.row[aria-current]', {hasText: 'leaf'}).waitFor()
  await open('kv/' + key(9))
  await row('level10/') // sibling of the selected key
  await cluster.put('kv/level1/level2/late', '')
  await row('late')
  await open('events')
  await cluster.request('kv/level1/?recurse', 's1', {method: 'DELETE'})
})

test('the deregister dialog explains whether the instance will return', async () => {
  const instances = async () => (await cluster.get('catalog/service/search')).map((/** @type {any} */ i) => i.Node).sort()
  const openDeregister = async (/** @type {string} */ node, /** @type {string} */ agent) => {
    await open(`services/search?open=${node}%2Fsearch`, agent)
    await page.getByRole('button', {name: 'Deregister…'}).click()
  }
  await cluster.put('catalog/register', {Node: 'printer', Address: '10.9.9.7', Service: {Service: 'search', Port: 1}})
  await openDeregister('printer', 's1')
  await expectText('printer has no agent')
  await page.locator('dialog').getByText('v1/catalog/deregister').waitFor()
  await page.getByRole('button', {name: 'Deregister', exact: true}).click()
  await until('the instance on printer is removed', async () => (await instances()).join() === 'web1,web2')
  await cluster.put('catalog/deregister', {Node: 'printer'})
  await openDeregister('web2', 's1')
  await expectText('it will register the instance again')
  await page.getByRole('button', {name: 'Cancel'}).click()
  await openDeregister('web2', 'web2')
  await expectText('The agent on web2 will remove the instance')
  await page.getByRole('button', {name: 'Deregister', exact: true}).click()
  await until('the instance on web2 is removed', async () => (await instances()).join() === 'web1')
})

test('an ID with dots is deregistered, unless a proxy would resolve them', async t => {
  const {hostname, port} = new URL(cluster.url('web2'))
  const proxy = createServer((req, res) => { // like nginx, it decodes the path and then resolves it
    const {pathname, search} = new URL((req.url ?? '').replace(/^[^?]*/, decodeURIComponent), 'http://agent')
    const upstream = req.pipe(request({hostname, port, path: pathname + search, method: req.method, headers: req.headers}, response => { res.writeHead(response.statusCode ?? 500, response.headers); response.pipe(res) }))
    upstream.on('error', () => res.destroy())
    res.on('close', () => upstream.destroy())
  })
  await new Promise(resolve => proxy.listen(0, '127.0.0.1', () => resolve(undefined)))
  t.after(() => proxy.close())
  const deregister = async (/** @type {string} */ base, /** @type {string} */ id) => {
    await page.goto(`${base}ui/#/services/dots?open=${encodeURIComponent('web2/' + id)}`)
    await page.getByRole('button', {name: 'Deregister…'}).click()
    await page.getByRole('button', {name: 'Deregister', exact: true}).click()
  }
  for (const ID of ['../../../kv/config/db/host', '..']) {
    await cluster.put('agent/service/register', {Name: 'dots', ID}, 'web2')
    await deregister(`http://127.0.0.1:${/** @type {any} */ (proxy.address()).port}/`, ID)
    await expectText('Nothing was sent')
    await deregister(cluster.url('web2'), ID)
    await expectText('Deregistered dots on web2')
    assert(!(ID in await cluster.get('agent/services', 'web2')), ID)
    assert.equal(await cluster.value('config/db/host'), '10.0.3.4')
  }
  await until('the catalog has no instance', async () => (await cluster.get('catalog/service/dots')).length === 0)
})

test('form input can be copied as commands', async () => {
  await open('kv/config/?new=1')
  await page.getByLabel(/^Name/).fill('color')
  await page.getByLabel('Value', {exact: true}).fill('dark red')
  await page.locator('form').getByRole('button', {name: 'Copy as'}).click()
  await page.locator('dialog code', {hasText: "config/color 'dark red'"}).waitFor()
  await page.keyboard.press('Escape')
  await page.getByRole('link', {name: 'Cancel'}).click()
  await open('events')
  await page.getByLabel('Event name').fill('deploy')
  await page.getByLabel('Payload').fill('2.4.1')
  await page.locator('form').getByRole('button', {name: 'Copy as'}).click()
  await page.locator('dialog code', {hasText: '-name=deploy 2.4.1'}).waitFor()
  await page.keyboard.press('Escape')
})

test('keys with special characters can be created, found, renamed and deleted', async () => {
  await open('kv/?new=1')
  await page.getByLabel(/^Name/).fill('odd/a b%#?&/@:, ü')
  await page.getByLabel('Value', {exact: true}).fill('1')
  await page.getByRole('button', {name: 'Create'}).click()
  await expectText('Modify index')
  await open('kv/odd/')
  await page.getByRole('button', {name: 'Rename…'}).click()
  await page.getByLabel('New name').fill('even/')
  await page.getByRole('button', {name: 'Rename 1 key'}).click()
  await expectText('Renamed 1 key')
  assert.deepEqual(await cluster.get('kv/even/?keys'), ['even/a b%#?&/@:, ü'])
  await open('kv/?q=%23%3F') // "#?"
  await page.locator('.row', {hasText: 'even/'}).locator('mark', {hasText: '#?'}).click()
  await page.getByRole('button', {name: 'Delete…'}).click()
  await page.getByRole('button', {name: 'Delete 1 key'}).click()
  await expectText('Deleted 1 key')
})

/** Returns the keys under a prefix. @param {string} prefix @returns {Promise<string[]>} */
const keysUnder = async prefix => (await cluster.get('kv/?keys')).filter((/** @type {string} */ key) => key.startsWith(prefix))

/** Creates keys in as few transactions as possible. @param {string[]} keys */
async function create(keys) {
  for (let i = 0; i < keys.length; i += 128) await cluster.put('txn', keys.slice(i, i + 128).map(Key => ({KV: {Verb: 'set', Key, Value: 'MQ=='}})))
}

/** Opens the rename dialog, and confirms it with Enter. @param {string} from @param {string} to @param {string} button */
async function rename(from, to, button) {
  await open('kv/' + from)
  await page.getByRole('button', {name: 'Rename…'}).click()
  await page.getByLabel('New name').fill(to)
  await page.getByRole('button', {name: button, disabled: false}).waitFor()
  await page.keyboard.press('Enter')
}

test('a copied command deletes exactly the keys that the dialog shows', async () => {
  const doomed = {'/keep/': '/keep/old', '-all': '-all', '-h': '-h'}
  await create([...Object.values(doomed), 'keep/1', 'keep/old'])
  for (const [name, key] of Object.entries(doomed)) {
    await open('kv/' + name)
    await page.getByRole('button', {name: 'Delete…'}).click()
    const command = await page.locator('dialog code', {hasText: 'praetor kv delete'}).textContent()
    await create(['/keep/later'])
    const expected = (await keysUnder('')).filter(other => other !== key)
    execFileSync('sh', ['-c', String(command)], {env: {PATH: `${dirname(process.env.PRAETOR ?? '')}:${process.env.PATH}`}})
    assert.deepEqual(await keysUnder(''), expected, String(command))
    await page.keyboard.press('Escape')
  }
  await cluster.put('txn', [{KV: {Verb: 'delete-tree', Key: '/'}}])
})

test('a rename that cannot finish changes nothing', async () => {
  await create(['big/a', 'big/z'])
  await cluster.put('kv/big/m', 'x'.repeat(450_000))
  await rename('big/', 'moved/', 'Rename 3 keys')
  await expectText('No changes were made. The value of big/m is too large')
  assert.deepEqual([await keysUnder('big/'), await keysUnder('moved/')], [['big/a', 'big/m', 'big/z'], []])
  await page.keyboard.press('Escape')
})

test('an interrupted rename reports its progress and can be resumed', async () => {
  await create(Array.from({length: 100}, (_, i) => `long/${100 + i}`))
  let requests = 0
  await page.route('**/v1/txn', async route => {
    if (++requests === 4) await cluster.put('kv/long/199', 'changed') // after two dry runs and the first transaction
    await route.continue()
  })
  await rename('long/', 'longer/', 'Rename 100 keys')
  await expectText('Renamed 63 keys, then stopped')
  await page.getByRole('button', {name: 'Rename 37 keys'}).click()
  await expectText('Renamed 100 keys')
  await page.unroute('**/v1/txn')
  assert.deepEqual([await keysUnder('long/'), await cluster.value('longer/199')], [[], 'changed'])
})

test('no value is hidden behind the name of a folder', async () => {
  await create(['t/pw', 't/dest/'])
  await rename('t/pw', 't/dest/', 'Rename 1 key')
  await valueField('t/dest/pw').waitFor()
  await open('kv/t/dest/')
  assert.equal(await valueField('t/dest/').inputValue(), '1')
  await page.getByRole('list', {name: 'Entries'}).getByText('pw').click()
  await valueField('t/dest/pw').waitFor()
})

test('typed text survives a deletion, a rename and navigation', async () => {
  await create(['draft'])
  await open('kv/draft')
  await valueField('draft').fill('mine')
  await page.getByRole('button', {name: 'Rename…'}).click()
  await page.getByLabel('New name').fill('other')
  await expectText('draft has unsaved edits')
  await page.keyboard.press('Escape')
  await open('kv/?new=1')
  await page.getByLabel(/^Name/).fill('draft')
  await page.getByLabel('Value', {exact: true}).fill('new')
  await page.getByRole('button', {name: 'Create'}).click()
  await expectText('a key with this name already exists')
  await open('kv/draft')
  await cluster.request('kv/draft', 's1', {method: 'DELETE'})
  await expectText('This key has been deleted')
  assert.equal(await save('draft'), 'mine')
  await open('kv/?new=1')
  assert.equal(await page.locator('form.new textarea').inputValue(), 'new')
  await page.getByRole('link', {name: 'Cancel'}).click()
})

test('a filter accepts words or an API filter expression', async () => {
  await open('services')
  const filter = page.getByRole('searchbox', {name: 'Filter by name'})
  await filter.fill('cache')
  await page.locator('.row', {hasText: 'postgres'}).waitFor({state: 'detached'})
  await page.locator('.row', {hasText: 'redis'}).waitFor()
  await filter.fill('shop sql') // a metadata value and a tag
  await page.locator('.row', {hasText: 'postgres'}).waitFor()
  await filter.fill('Service.Port == 1')
  await expectText('No matching services')
  await filter.fill('Service.Port == 5432 and Service.Meta.team == shop')
  await page.locator('.row', {hasText: 'postgres'}).waitFor()
  await page.locator('.row', {hasText: 'redis'}).waitFor({state: 'detached'})
  await filter.fill('Service.Port == ')
  await expectText('expected a value')
})

test('markup in names is escaped', async () => {
  const markup = '<img src=x onerror=alert(1)><b>bold'
  await cluster.put('catalog/register', {Node: 'odd', Address: '10.9.9.9', Service: {Service: markup, ID: '1', Tags: [markup], Port: 1}, Check: {CheckID: 'c', Name: markup, Status: 'warning', Output: markup, ServiceID: '1'}})
  await cluster.put('kv/' + encodeURIComponent(markup), markup)
  for (const address of ['services/' + encodeURIComponent(markup), 'nodes/odd', 'kv/' + encodeURIComponent(markup), 'events']) {
    await open(address)
    await expectText(markup)
    assert.equal(await page.locator('img').count(), 0, address)
  }
  await cluster.put('catalog/deregister', {Node: 'odd'})
})

test('the page can be navigated by keyboard', async () => {
  await open('services')
  await expectText('checkout')
  await page.keyboard.press('/')
  await page.keyboard.type('post')
  await page.keyboard.press('ArrowDown')
  await expectText('2 instances')
  assert.match(page.url(), /#\/services\/postgres\?q=post$/)
  await page.keyboard.press('Escape')
  await page.keyboard.press('g')
  await page.keyboard.press('k')
  await page.locator('.row', {hasText: 'config/'}).waitFor()
  await page.keyboard.press('j')
  await expectText('in this folder')
  await page.keyboard.press(':')
  await page.keyboard.type('features')
  await page.locator('[role=option]', {hasText: 'config/web/features.json'}).waitFor()
  await page.keyboard.press('Enter')
  await expectText('Modify index')
  await page.keyboard.press('?')
  await expectText('Filter the list')
  await page.keyboard.press('Escape')
})

/** Routes, and a text that each page must show. */
const pages = {
  'services': 'checkout', 'services/api': '2 instances', 'nodes': 'web1', 'nodes/web1': 'Round-trip times', 'kv': 'config/', 'kv/config/web/': 'Rename…',
  'kv/config/web/features.json': 'Modify index', 'sessions': 'nightly backup', 'cluster': 'Distance on the map', 'members': 'alive', 'events': 'User events', 'datacenters': '5 nodes',
  'access': 'Access control is disabled',
}

test('every page renders without serious accessibility violations, alternating light and dark', async () => {
  let dark = false
  for (const [address, text] of Object.entries(pages)) {
    dark = !dark
    await page.emulateMedia({colorScheme: dark ? 'dark' : 'light'})
    await open(address)
    await expectText(text)
    await page.locator('.loading').first().waitFor({state: 'detached'})
    await assertAccessible(page)
  }
})

test('every page fits a phone screen', async () => {
  const phone = await newTab(browser, browserErrors, {viewport: {width: 390, height: 800}})
  for (const [address, text] of Object.entries(pages)) {
    await visit(phone, cluster.url('s1') + 'ui/', address)
    await phone.getByText(text).filter({visible: true}).first().waitFor()
    assert.equal(await phone.evaluate(() => document.documentElement.scrollWidth), 390, address)
  }
  await phone.close()
})

test('a hidden tab closes its connection, and catches up when it is shown', async () => {
  const tab = await newTab(browser, browserErrors)
  await tab.addInitScript(() => {
    const realFetch = fetch
    window.fetch = (url, options) => { if (url.startsWith('live')) window.connection = options.signal; return realFetch(url, options) }
  })
  const hide = (/** @type {boolean} */ hidden) => tab.evaluate(value => {
    Object.defineProperty(document, 'hidden', {value, configurable: true})
    document.dispatchEvent(new Event('visibilitychange'))
    return window.connection.aborted
  }, hidden)
  await tab.goto(cluster.url('s1') + 'ui/#/kv')
  await tab.locator('.row').first().waitFor()
  assert(await hide(true))
  await cluster.put('kv/meanwhile')
  await hide(false)
  await tab.locator('.row', {hasText: 'meanwhile'}).waitFor()
  await tab.close()
})

test('JSON is validated in new and existing keys', async () => {
  await open('kv/?new=1')
  await page.getByLabel(/^Name/).fill('new.json')
  await page.getByLabel('Value', {exact: true}).fill('{"a": }')
  await page.getByRole('button', {name: 'Create anyway'}).click()
  await valueField('new.json').fill('{"a": 1')
  await expectText('Invalid JSON')
  await valueField('new.json').fill('{"a": 1}')
  assert.equal(await save('new.json'), '{"a": 1}')
})

test('the page works under a subpath of a proxy that rewrites Host', async () => {
  const {hostname, port} = new URL(cluster.url('s1'))
  const proxy = createServer((req, res) => {
    const path = req.url?.replace(/^\/some\/where/, '')
    const headers = {...req.headers, host: '127.0.0.1:8500'}
    const upstream = req.pipe(request({hostname, port, path, method: req.method, headers}, response => { res.writeHead(response.statusCode ?? 500, response.headers); response.pipe(res) }))
    upstream.on('error', () => res.destroy())
    res.on('close', () => upstream.destroy())
  })
  await new Promise(resolve => proxy.listen(0, '127.0.0.1', () => resolve(undefined)))
  await page.goto(`http://127.0.0.1:${/** @type {any} */ (proxy.address()).port}/some/where/ui/dc1/kv/release`)
  await valueField('release').fill('2.4.2')
  assert.equal(await save('release'), '2.4.2')
  await page.goto('about:blank')
  proxy.close()
})

test('the page reports the failure of the leader, and then of its own agent', async () => {
  const leader = await until('there is a leader', cluster.leader)
  const other = leader === 's1' ? 's2' : 's1'
  const expectBanner = (/** @type {string | RegExp} */ text) => page.locator('.banner', {hasText: text}).waitFor()
  await open('cluster', other)
  await expectBanner('can tolerate 1 failure')
  await cluster.kill(leader)
  await expectBanner(`2 of 3 servers reachable, 2 needed; ${leader}`)
  await page.locator('.logs', {hasText: 'no contact for'}).waitFor()
  await cluster.kill(other) // the cluster loses its quorum, and the page loses its agent
  await expectBanner('The agent is not responding')
  assert(await page.locator('.logs', {hasText: leader}).isVisible(), 'the last known state must remain visible')
  cluster.start(other)
  await expectBanner(/2 of 3 servers reachable.*The leader is/)
  cluster.start(leader)
  await cluster.waitHealthy()
  await expectBanner('can tolerate 1 failure')
})

test('a server without a leader reports that and still serves stale data', async () => {
  const [one, ...others] = ['s1', 's2', 's3']
  await open('services', one)
  await expectText('checkout')
  await Promise.all(others.map(name => cluster.kill(name)))
  await expectText('There is no leader')
  await page.reload()
  await expectText('There is no leader')
  await expectText('checkout')
  await open('cluster', one)
  await page.locator('.raft .notice', {hasText: /of 3 servers reachable, 2 needed/}).waitFor()
  assert.equal(await page.locator('.raft').locator('.icon.passing, .icon.leader').count(), 0, 'no server may look healthy without a leader')
  others.forEach(name => cluster.start(name))
  await cluster.waitHealthy()
})

/** Responses that a future agent might send, and the message and button that the page must show.
 * 'first' is the Services page's first watched path (the servers), and 'last' is its last (the service
 * list). */
const errorCases = {
  'an unknown token': {status: 401, body: '', message: 'Access denied', button: 'Reload'},
  'a token without permissions': {status: 403, body: 'Permission denied', message: 'Access denied', button: 'Reload'},
  'a token that cannot read services': {lines: [{ask: 'last', status: 403, leader: true, age: 0, index: '', error: 'Permission denied'}], message: 'You do not have access', button: 'Reload'},
  'an agent that rejects the watched paths': {status: 400, body: 'unknown path', message: 'The agent rejected', button: 'Reload'},
  'an agent with a different response format': {lines: [{ask: 'first', status: 200, leader: true, age: 0, index: '', body: {V2: []}}, {ask: 'last', status: 200, leader: true, age: 0, index: '', body: {V2: []}}], message: 'Unexpected response from the agent', button: 'Reload'},
}

for (const [name, {status = 200, body, lines = [], message, button}] of Object.entries(errorCases)) {
  test(`the page shows advice for ${name}`, async () => {
    const other = await browser.newPage() // console errors are expected in this tab
    other.setDefaultTimeout(timeout)
    await other.route('**/ui/live?*', route => {
      const last = new URL(route.request().url()).searchParams.getAll('ask').length - 1
      const responses = [{version: '1'}, ...lines.map(line => ({...line, ask: line.ask === 'last' ? last : 0}))]
      return route.fulfill({status, body: body ?? responses.map(line => JSON.stringify(line) + '\n').join('')})
    })
    await other.goto(cluster.url('s1') + 'ui/#/services')
    await other.getByText(message).first().waitFor()
    await other.getByRole('button', {name: button}).first().waitFor()
    await other.close()
  })
}

test('the page offers to reload after an agent upgrade', async () => {
  const other = await browser.newPage()
  other.setDefaultTimeout(timeout)
  await other.route('**/ui/live?*', route => route.fulfill({body: '{"version":"old"}\n'}), {times: 1})
  await other.goto(cluster.url('s1') + 'ui/#/services')
  await other.getByRole('button', {name: 'Reload to get the new version'}).waitFor()
  await other.close()
})

test('the page shows an error if a module fails to load', async () => {
  const other = await browser.newPage()
  other.setDefaultTimeout(timeout)
  await other.route('**/ui/format.js', route => route.fulfill({status: 404}))
  await other.goto(cluster.url('s1') + 'ui/')
  await other.getByText('The page could not be loaded').waitFor()
  await other.close()
})

test('5,000 services are listed and filtered', async () => {
  const services = Array.from({length: 5000}, (_, i) => ({Service: {Verb: 'set', Node: 'many', Service: {ID: `s${i}`, Service: `service-${i}`, Port: 1000 + i, Tags: ['v' + (i % 7)]}}}))
  await cluster.put('catalog/register', {Node: 'many', Address: '10.9.9.8'})
  for (let i = 0; i < services.length; i += 128) await cluster.put('txn', services.slice(i, i + 128))
  await page.goto('about:blank')
  await open('services')
  await page.locator('.row', {hasText: 'service-1'}).first().waitFor()
  const painted = await until('the browser has painted', () => page.evaluate(() => performance.getEntriesByName('first-contentful-paint')[0]?.startTime))
  assert(await page.locator('.row').count() < 80, 'only visible rows may be in the DOM')
  await page.keyboard.press('/')
  const start = Date.now()
  await page.keyboard.type('4999')
  await page.locator('.row', {hasText: 'service-4999'}).waitFor()
  console.log(`first paint after ${Math.round(painted)} ms, a filter over 5,000 services in ${Date.now() - start} ms`)
  await cluster.put('catalog/deregister', {Node: 'many'})
})

test('update the screenshot', {skip: !process.env.PICTURE}, async () => {
  await cluster.put('agent/check/update/http-api', {Status: 'critical', Output: 'Get "http://10.0.3.7:8080/health": connection refused'}, 'web2')
  await cluster.put('agent/check/update/http-redis', {Status: 'warning', Output: 'slow responses: p99 is 1.8 s'}, 'web1')
  await page.emulateMedia({colorScheme: 'light'})
  await page.setViewportSize({width: 1200, height: 600})
  await page.goto('about:blank')
  await open('services/api')
  await page.locator('.instance.critical').waitFor()
  await page.locator('.banner', {hasText: 'can tolerate 1 failure'}).waitFor()
  await page.screenshot({path: process.env.PICTURE})
  assert(statSync(String(process.env.PICTURE)).size < 200_000)
})

test('all datacenters are listed, and unreachable ones are marked', async () => {
  cluster.start('far')
  await open('datacenters')
  await page.locator('.card', {hasText: 'dc2'}).getByText('far, is the leader').waitFor()
  await cluster.put('kv/there?dc=dc2', 'one')
  await page.getByLabel('Datacenter', {exact: true}).selectOption('dc2')
  await page.waitForURL(/\?dc=dc2#/)
  await open('kv/there')
  await valueField('there').fill('two')
  assert.equal(await save('there', 'dc2'), 'two')
  await cluster.kill('far')
  await expectText('dc2 is unreachable from this agent')
  await page.getByRole('link', {name: 'All datacenters'}).click()
  await page.locator('.card', {hasText: 'dc2'}).getByText('Unreachable from this agent').waitFor()
  await page.locator('.card', {hasText: 'dc1'}).getByText('3 servers').waitFor()
})

test('1,000 nodes and 100,000 keys are listed and searched', async () => {
  const nodes = Array.from({length: 1000}, (_, i) => ({Node: {Verb: 'set', Node: {Node: `node-${i}`, Address: '10.9.9.6'}}}))
  const keys = Array.from({length: 100_000}, (_, i) => ({KV: {Verb: 'set', Key: `many/key-${i}`}}))
  await page.goto('about:blank')
  for (const [address, operations, first, last] of [['nodes', nodes, 'node-0', 'node-999'], ['kv/many/', keys, 'key-0', 'key-99999']]) {
    for (let i = 0; i < operations.length; i += 128) await cluster.put('txn', operations.slice(i, i + 128))
    const start = Date.now()
    await open(address)
    await page.locator('.row', {hasText: first}).waitFor()
    const listed = Date.now()
    await page.getByRole('searchbox').fill(last)
    await page.locator('.row', {hasText: last}).waitFor()
    console.log(`${address}: ${operations.length} listed in ${listed - start} ms, searched in ${Date.now() - listed} ms`)
  }
})

test('the browser reported no errors', () => assert.deepEqual(browserErrors, []))

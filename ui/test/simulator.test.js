// Browser tests of the site that "sim web -o" generates, served under a subpath by a static file
// server. $SITE is the site's directory, $SIM is the native simulator binary, and $LOADS is the
// number of times to load each link. Timings are printed but never asserted.

import assert from 'node:assert/strict'
import {spawnSync} from 'node:child_process'
import {once} from 'node:events'
import {readFile, readdir, writeFile} from 'node:fs/promises'
import {createServer} from 'node:http'
import {extname, join} from 'node:path'
import {after, before, test} from 'node:test'
import {gunzipSync} from 'node:zlib'
import {assertAccessible, launch, newTab} from './chromium.js'

const {SITE, SIM} = process.env
const types = {'.html': 'text/html', '.js': 'text/javascript', '.css': 'text/css', '.svg': 'image/svg+xml'}
const browserErrors = []
const fileServer = createServer(async (request, response) => {
  const name = new URL(request.url, 'http://localhost').pathname.replace('/some/where/', '') || 'index.html'
  const content = await readFile(join(SITE, name)).catch(() => undefined)
  if (!content && name !== '/favicon.ico') browserErrors.push(name + ' is missing')
  response.writeHead(content ? 200 : 404, {'Content-Type': types[extname(name)] ?? 'application/octet-stream'}).end(content)
})
let browser, page, site

before(async () => {
  await once(fileServer.listen(0, '127.0.0.1'), 'listening')
  site = `http://127.0.0.1:${fileServer.address().port}/some/where/`
  browser = await launch()
  page = await newTab(browser, browserErrors)
})

after(async () => {
  await browser?.close()
  fileServer.close()
})

/** Navigates to a URL fragment and waits until the site has removed the previous view. */
const open = parts => page.evaluate(hash => new Promise(done => {
  history.replaceState(null, '', '#')
  addEventListener('hashchange', () => done(), {once: true})
  location.hash = hash
}), String(new URLSearchParams(parts)))

const press = name => page.getByRole('button', {name, exact: true}).first().click()
const verdict = text => page.locator('.verdict', {hasText: text}).waitFor()
const editor = () => page.getByLabel('Scenario text')
const nativeHash = (...args) => spawnSync(SIM, ['run', ...args], {encoding: 'utf8'}).stdout.match(/trace hash \w+/)[0]

/** Returns a point on the first host's lifeline. */
async function lifeline(tab) {
  const {x, y, width, height} = await tab.locator('.host').first().boundingBox()
  return [x + width + 350, y + height / 2]
}

/** Returns the rows of the log grid. An entry is its term, followed by * if it is committed and by ~TERM if
 * it replaced another. Equal neighbors appear once. */
const logGrid = (tab = page) => tab.locator('.logs tr').evaluateAll(rows => rows.slice(1).map(row => [...row.querySelectorAll('.server, .entry, .compacted')]
  .map(cell => cell.matches('.entry') ? cell.firstChild.data + (cell.matches('.committed') ? '*' : '') + (cell.children[0] ? '~' + cell.children[0].textContent : '') : cell.textContent.trim())
  .filter((text, i, all) => text !== all[i - 1]).join(' ')))

const figure8 = ['n1 down (disk) 1 2 4', 'n2 1* 2 4', 'n3 1* 2', 'n4 1*', 'n5 leader 1 3 5']

const oneWrite = 'servers 3\nexpect leader\nput a 1\n'

test('the browser and the native simulator produce the same run', async () => {
  await page.goto(site)
  const prepared = await page.locator('.verdict small').textContent() // from the precomputed run
  await press('Run')
  await verdict(prepared)
  await page.locator('[name=name]').selectOption('first-run')
  await verdict(nativeHash('first-run'))
  await assertAccessible(page)
  await press('Next seed')
  await verdict(nativeHash('first-run', '-seed', '2'))
})

/** Runs in the page, and records when the first diagram and the verdict are painted. */
function stopwatch() {
  const painted = selector => new Promise(done => new MutationObserver((_, observer) => {
    if (!document.querySelector(selector)) return
    observer.disconnect()
    requestAnimationFrame(() => setTimeout(() => done(performance.now())))
  }).observe(document, {childList: true, subtree: true}))
  window.times = Promise.all([painted('.layers svg'), painted('.verdict small')])
}

test('a link opens with an empty cache', async () => {
  const range = times => `${Math.round(Math.min(...times))} to ${Math.round(Math.max(...times))} ms`
  for (const link of ['', '#text=servers+3%0Aat+2s+crash+leader%0Await+3s', '#name=minority&seed=3', '#name=random&seed=7']) {
    const times = []
    while (times.length < Number(process.env.LOADS ?? 1)) {
      const tab = await newTab(browser, browserErrors)
      await tab.addInitScript(stopwatch)
      await tab.goto(site + link)
      await tab.getByText('All invariants hold').waitFor()
      times.push(await tab.evaluate(() => window.times))
      await tab.close()
    }
    console.log(`${link || 'start page'}: first picture ${range(times.map(t => t[0]))}, whole run ${range(times.map(t => t[1]))}`)
  }
})

test('a long run shows a preview and can be stopped', async () => {
  const tab = await newTab(browser, browserErrors)
  await tab.addInitScript(() => { // the first worker handles only previews
    const post = Worker.prototype.postMessage
    let first
    Worker.prototype.postMessage = function (request, ports) { if (request.preview || this !== first) post.call(this, request, ports); first ??= this }
  })
  await tab.goto(site + '#name=minority')
  await tab.getByText('Running the rest').waitFor()
  await tab.getByRole('button', {name: 'Rewind'}).click()
  await tab.getByRole('button', {name: 'Stop'}).click()
  await tab.getByText('only the start').waitFor()
  await tab.getByRole('button', {name: 'Run', exact: true}).click()
  await tab.getByText(nativeHash('minority')).waitFor()
  await tab.close()
})

test('the simulator loads if the server sets Content-Encoding', async () => {
  const tab = await newTab(browser, browserErrors)
  const body = gunzipSync(await readFile(join(SITE, 'sim.wasm.gz'))) // the browser passes decompressed data to the page
  let served
  await tab.context().route('**/sim.wasm.gz', route => served = route.fulfill({body}))
  await tab.goto(site + '#name=doubt') // the released name of refuted-suspicion
  await tab.getByText(nativeHash('refuted-suspicion')).waitFor()
  assert(served)
  await tab.close()
})

test('playback advances through the run', async () => {
  await press('Rewind')
  await press('Play')
  await page.locator('.host', {hasText: 'leader'}).first().waitFor()
  const rate = await page.evaluate(async () => {
    const start = await new Promise(requestAnimationFrame)
    for (let i = 1; i < 120; i++) await new Promise(requestAnimationFrame)
    return 120_000 / (await new Promise(requestAnimationFrame) - start)
  })
  console.log(`${Math.round(rate)} frames per second`)
})

test('the player rewinds, steps and zooms', async () => {
  await open({text: oneWrite})
  await verdict('All invariants hold')
  await press('Rewind')
  assert.equal(await page.locator('.ev:not(.later)').count(), 0)
  assert.equal((await page.locator('.curtain').boundingBox()).x, (await page.locator('.layers').boundingBox()).x)
  for (let steps = 0; !await page.locator('.ev.lead').isVisible(); steps++) {
    assert(steps < 200)
    await page.keyboard.press('ArrowRight')
  }
  assert.match(await page.locator('.what').textContent(), /leads term 1/)
  assert.match(await page.locator('.hosts').textContent(), /leader, term 1/)
  assert(!await page.locator('.ev.bar').isVisible(), 'the write comes later')
  await press('Previous event')
  assert(!await page.locator('.ev.lead').isVisible())
  const {width} = await page.locator('.layers').boundingBox()
  await press('Zoom in')
  assert((await page.locator('.layers').boundingBox()).width > width)
})

test('figure-8 opens at Figure 8, and the log grid follows the timeline', async () => {
  await open({name: 'figure-8'})
  await verdict(nativeHash('figure-8'))
  assert.deepEqual(await logGrid(), figure8)
  const {y, height} = await page.locator('.logs').boundingBox()
  assert(y + height <= page.viewportSize().height + 1, 'the grid is visible without scrolling')
  await press('Skip to end')
  assert.deepEqual(await logGrid(), ['n1 1* 3*~2 5*~4', 'n2 1* 3*~2 5*~4', 'n3 1* 3*~2 5*', 'n4 1* 3* 5*', 'n5 leader 1* 3* 5*'])
  await assertAccessible(page)
  await press('Rewind')
  assert.deepEqual(await logGrid(), ['n1', 'n2', 'n3', 'n4', 'n5'])
})

test('minority opens at its two leaders', async () => {
  await page.locator('[name=name]').selectOption('minority')
  await verdict(nativeHash('minority'))
  assert.equal(await page.locator('.host', {hasText: 'leader'}).count(), 2)
  assert.equal(await page.locator('.logs td.note').first().textContent(), 'n3 n4 n5')
})

test('a long log fits on a phone, and shows its snapshot and its tail', async () => {
  const phone = await newTab(browser, browserErrors, {viewport: {width: 390, height: 844}})
  await phone.goto(site + '#' + new URLSearchParams({text: 'servers 3 snapshot=32\nexpect leader\n' + 'put a 1\n'.repeat(45)}))
  await phone.getByText('All invariants hold').waitFor()
  await phone.getByRole('button', {name: 'Skip to end'}).click()
  assert.equal((await logGrid(phone))[0], 'n1 leader snapshot 1*')
  assert.equal(await phone.locator('.logs tr:first-child th').last().textContent(), (await phone.locator('.host small').first().textContent()).match(/\d+/)[0])
  assert.equal(await phone.evaluate(() => document.documentElement.scrollWidth), 390)
  await phone.close()
})

test('a click on a lifeline adds a fault, the URL stores it, and Back undoes it', async () => {
  await open({text: 'servers 3\nwait 5s\n'})
  await verdict('All invariants hold')
  await page.mouse.click(...await lifeline(page))
  await press('Crash crash n1')
  await page.locator('.host.off', {hasText: 'n1'}).waitFor()
  const text = await editor().inputValue()
  assert.match(text, /^when [\d.]+m?s: crash n1$/m)
  assert.match(await page.locator('.hint code').textContent(), /^when [\d.]+m?s: crash n1$/)
  await writeFile(join(SITE, 'mine.txt'), text)
  await page.reload()
  await verdict(nativeHash(join(SITE, 'mine.txt')))
  await page.evaluate(() => history.back())
  await verdict(/ 5\.000 virtual seconds/)
  assert.doesNotMatch(await editor().inputValue(), /crash/)
})

test('a link opens at the given time', async () => {
  await open({text: oneWrite, at: '0.25'})
  await page.locator('.clock', {hasText: '0.250000 s'}).waitFor()
  await page.getByText('Link to this moment').focus()
  assert.match(await page.getByText('Link to this moment').getAttribute('href'), /at=0\.250000/)
})

test('scenario errors are reported, and markup is escaped', async () => {
  await editor().fill('servers 3\ncrahs n1')
  await press('Run')
  await verdict(/line 2.*crahs/)
  await editor().fill('servers 3\nagent <img>\nexpect leader\nput <img> <img>\nexpect down n1 within 1s\n')
  await press('Run')
  await press('Continue anyway')
  await verdict('All invariants hold')
  assert.equal(await page.locator('main img').count(), 0)
  await open({bug: 'none-such'})
  await verdict('is not available in the browser')
})

test('a planted bug violates an invariant only while it is enabled', async () => {
  await page.emulateMedia({colorScheme: 'dark'})
  await open({text: oneWrite})
  await verdict('All invariants hold')
  await page.getByLabel('Planted bug').selectOption('acks-before-durable')
  await press('Find a run that catches it')
  await verdict('Invariant violated')
  await page.locator('.breach li').first().waitFor()
  await assertAccessible(page)
  await page.getByLabel('Planted bug').selectOption('')
  await verdict('All invariants hold')
})

test('a chapter asks for predictions, and its run waits for each', async () => {
  const chapter = ['# A chapter', '## Predict', '- Who leads?', '## Run it', '```text file=one.txt', oneWrite + 'wait 1s\ncrash n1\nwait 3s\nput b 2 via n2', '```',
    '```console', '$ sim run one.txt -seed 4', '```', '## Answers to the predictions', '- One of the others.'].join('\n')
  await page.route('**/docs/glossary.md', route => route.fulfill({body: chapter}))
  await open({page: 'docs/glossary.md'})
  await page.getByLabel('Your prediction').fill('n2')
  assert(!await page.locator('.prediction blockquote').isVisible())
  await press('Compare')
  await page.locator('.prediction').getByText('One of the others').waitFor()
  await press('Predict, then run')
  await press('Skip to end')
  await page.getByText('which servers could win').waitFor()
  assert(!await page.locator('.verdict').isVisible() && !await page.locator('.ev.lead').last().isVisible(), 'the outcome must not be visible yet')
  await page.getByLabel('n2', {exact: true}).check()
  await page.getByLabel('n3', {exact: true}).check()
  await assertAccessible(page)
  await press('Check')
  await page.locator('.quiz', {hasText: /Correct\..*n1: down.*n2 and n3: can win/s}).waitFor()
  await press('Continue')
  await press('Skip to end')
  await page.getByText('Can this write commit').waitFor()
  await press('No')
  await page.locator('.quiz', {hasText: /Not quite\..*2 of the 3 servers/s}).waitFor()
  await press('Continue')
  await press('Skip to end')
  await verdict('All invariants hold')
})

test('the contents lead to an unnumbered page, whose other commands stay plain text', async () => {
  const text = ['# A small Raft', '```console', '$ sim small run figure-8 -seed 1', '$ sim lab raft', '```'].join('\n')
  await page.route('**/docs/how-it-is-built.md', route => route.fulfill({body: text}))
  await open({page: 'docs/README.md'})
  await page.locator('a[href$="how-it-is-built.md"]').first().click()
  await page.locator('pre', {hasText: 'sim small run'}).waitFor()
  assert.equal(await page.locator('.launcher').count(), 0)
  const contents = await readFile(join(SITE, 'docs/README.md'), 'utf8')
  for (const [, name] of contents.matchAll(/\]\(([\w-]+\.md)\)/g)) await readFile(join(SITE, 'docs', name))
})

test('every run in a chapter has a launcher', async () => {
  let runs = 0
  for (const name of (await readdir(join(SITE, 'docs'))).filter(name => /^\d\d-/.test(name))) {
    await open({page: 'docs/' + name})
    await page.locator('h1').waitFor()
    const text = await readFile(join(SITE, 'docs', name), 'utf8'), offered = await page.locator('.launcher code').allTextContents()
    for (const [, command, file] of text.matchAll(/^\$ (sim run (\S+) -seed \d+)(?: -trace)?$/gm)) {
      if (text.includes('file=' + file)) assert(offered.includes(command), `${name}: ${command}`)
    }
    runs += offered.length
  }
  assert(runs > 0)
  console.log(`${runs} runs in the chapters`)
})

test('update the screenshot', {skip: !process.env.PICTURE}, async () => {
  await page.emulateMedia({colorScheme: 'light'})
  await page.setViewportSize({width: 1400, height: 860})
  await open({seed: '1'})
  await verdict('All invariants hold')
  const [x, y] = await lifeline(page)
  await page.mouse.click(x + 245, y + 112)
  await page.screenshot({path: join(process.env.PICTURE, '../simulator.png')})
})

test('faults can be added by touch on a tablet', async () => {
  const tablet = await newTab(browser, browserErrors, {viewport: {width: 820, height: 1180}, hasTouch: true, isMobile: true})
  await tablet.goto(site + '#name=refuted-suspicion')
  await tablet.getByText('All invariants hold').waitFor()
  assert.equal(await tablet.evaluate(() => document.documentElement.scrollWidth), 820)
  await tablet.touchscreen.tap(...await lifeline(tablet))
  await tablet.getByRole('button', {name: 'Isolate'}).tap()
  await tablet.waitForFunction(() => location.hash.includes('isolate+a1'))
  await tablet.close()
})

test('the page of "sim run -html" has the same player', async () => {
  nativeHash('refuted-suspicion', '-html', join(SITE, 'run.html'))
  await page.goto(site + 'run.html')
  await press('Skip to end')
  await page.locator('.ev.say', {hasText: 'refutes'}).first().waitFor()
  await page.keyboard.press('Home')
  await page.getByText('Nothing has happened yet').waitFor()
  assert(!await page.locator('.logs').isVisible(), 'client agents have no logs')
  nativeHash('figure-8', '-html', join(SITE, 'run.html'))
  await page.reload()
  await page.locator('.logs .entry').first().waitFor()
  assert.deepEqual(await logGrid(), figure8)
})

test('the browser reported no errors', () => assert.deepEqual(browserErrors, []))

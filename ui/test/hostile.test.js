// Follows every link and clicks every button against a fake agent that has the same hostile name in
// every string of every response (see internal/dev/hostile).

import assert from 'node:assert/strict'
import {spawn} from 'node:child_process'
import {once} from 'node:events'
import {after, before, test} from 'node:test'
import {parse} from '../page/route.js'
import {launch, newTab, visit} from './chromium.js'
import {timeout} from './cluster.js'

const markup = '?injected=1&injected#%2F\\"\'><img class=injected src=injected>\u202e\x1b'

/** The endpoints that take a name, and those that take a key, which the page may shorten to a folder. */
const nameEndpoint = /^(acl\/(?:token|policy|role)|agent\/(?:force-leave|service\/deregister)|catalog\/node-services|event\/fire|(?:health|history)\/(?:node|service)|session\/(?:destroy|info|node))\/(.*)$/s
const keyEndpoint = /^(kv|history\/(?:kv|revert|tracked))\/(.*)$/s
const plainEndpoint = /^(acl|agent|catalog|coordinate|event|history|internal\/ui|operator|operator\/autopilot|session)\/\w+$|^txn$|^unknown\/\.\.\/path$/

/** @type {import('playwright-core').Browser} */
let browser
before(async () => { browser = await launch() })
after(() => browser?.close())

/** Returns the endpoint that url selects, and fails unless its name or key is intact.
 * @param {URL} url @param {string} name */
function endpointOf(url, name) {
  assert(url.pathname.startsWith('/v1/') && !url.hash && !url.searchParams.has('injected'), url.href)
  const path = decodeURIComponent(url.pathname.slice('/v1/'.length))
  const named = nameEndpoint.exec(path), keyed = keyEndpoint.exec(path)
  assert(named ? named[2] === name : keyed ? name.startsWith(keyed[2]) || keyed[2].endsWith(name) : plainEndpoint.test(path), url.href)
  return (named ?? keyed)?.[1] ?? path
}

/** Visits every route that a link or button leads to, and submits every form and dialog.
 * @param {import('playwright-core').Page} page @param {string} base @param {string} name
 * @returns {Promise<Set<string>>} the curl commands that the page showed */
async function crawl(page, base, name) {
  const routes = new Map([['start', 'services']]), clicked = new Set(), commands = new Set()
  /** Clicks the ith element that matches selector, if any, and checks what the page then shows. */
  async function step(selector = 'none', i = 0) {
    const view = await page.evaluate(clickAndRead, {selector, i, name, timeout})
    assert(!view.injected, 'HTML must stay text in ' + page.url())
    for (const href of view.hrefs) {
      assert.match(href, /^(\?dc=[\w%.'~-]*)?#\/[a-z]+(\/[\w%./'~-]*)?(\?[\w%.'~=&-]*)?$/)
      const {page, id, query} = parse(href.slice(href.indexOf('#')))
      const kind = [page, id, ...['kind', 'new', 'at', 'open'].map(param => query[param])].join()
      if (!routes.has(kind)) routes.set(kind, href.slice(href.indexOf('#/') + 2))
    }
    for (const text of view.commands) if (text.startsWith('curl')) commands.add(text)
    return view
  }
  for (const route of routes.values()) {
    await visit(page, base, route)
    for (const [i, label] of (await step()).buttons.entries()) {
      const action = [route.split(/[/?]/)[0], /kind=\w+/.exec(route), label].join()
      if (clicked.has(action) || /^(Copy as|Load older|Download|\d+ h|All)/.test(label)) continue // these send nothing new
      clicked.add(action)
      if ((await step('main button', i)).hasDialog) await step('dialog[open] button:is(.main, .danger)')
      await page.evaluate(() => document.querySelector('dialog').close())
      await visit(page, base, route)
      await step()
    }
  }
  return commands
}

/** Fills the required fields, clicks an element, waits for the responses and describes the page. It runs
 * in the browser. */
async function clickAndRead({selector, i, name, timeout}) {
  const all = selector => [...document.querySelectorAll(selector)]
  const button = all(selector)[i]
  for (const input of button?.form?.querySelectorAll('input[required]') ?? []) {
    input.value = name
    input.dispatchEvent(new Event('input', {bubbles: true}))
  }
  button?.click()
  for (let quietFrames = 0, deadline = Date.now() + timeout; quietFrames < 2; await new Promise(requestAnimationFrame)) {
    if (Date.now() > deadline) throw new Error('still loading: ' + location.hash)
    quietFrames = window.pendingRequests || all('.loading').length ? 0 : quietFrames + 1
  }
  return {
    injected: all('.injected').length > 0, hasDialog: all('dialog[open]').length > 0,
    hrefs: [location.hash, ...all('a[href]:not(.skip)').map(a => a.getAttribute('href'))],
    commands: all('.commands code').map(code => code.textContent),
    buttons: all('main button').map(b => (/^Copy /.test(b.ariaLabel) ? 'Copy as' : b.textContent.trim())),
  }
}

/** Counts the requests in flight, except the live connection. It runs in the browser. */
function countRequests() {
  const send = window.fetch
  window.pendingRequests = 0
  window.fetch = async (url, options) => {
    if (url.startsWith('live?')) return send(url, options)
    window.pendingRequests++
    try {
      const response = await send(url, options)
      await response.clone().text()
      return response
    } finally {
      window.pendingRequests--
    }
  }
}

/** The writes that the crawl reaches with any name. */
const commonWrites = [
  'DELETE acl/policy', 'DELETE acl/role', 'DELETE history/kv', 'DELETE history/tracked', 'PUT acl/policy', 'PUT acl/role', 'PUT acl/token',
  'PUT catalog/deregister', 'PUT event/fire', 'PUT history/revert', 'PUT history/tracked', 'PUT session/destroy',
]

for (const [title, agent, writes] of [
  ['a name with dot segments', {Text: '../../a/./' + markup, Bool: true, Fixed: {CheckID: 'serfHealth', Status: 'critical'}}, ['PUT agent/force-leave', 'PUT agent/service/deregister']],
  ['a name with slashes', {Text: '/a//' + markup, Bool: true, Fixed: {NodeName: 'another'}}, ['PUT kv']],
]) {
  test(`${title} stays a name on every page`, async t => {
    const server = spawn(process.env.HOSTILE_AGENT, [JSON.stringify(agent)], {stdio: ['ignore', 'pipe', 'inherit']})
    t.after(() => server.kill())
    const base = String(await once(server.stdout, 'data')).trim() + 'ui/'
    const browserErrors = [], requests = []
    const page = await newTab(browser, browserErrors)
    t.after(() => page.close())
    await page.addInitScript(countRequests)
    page.on('request', request => {
      const url = new URL(request.url())
      if (url.pathname === '/ui/live') requests.push(...url.searchParams.getAll('ask').map(ask => ['GET', new URL(ask, base)]))
      else if (request.resourceType() === 'fetch' || url.href.includes('injected') && request.resourceType() !== 'document') requests.push([request.method(), url])
    })
    const commands = await crawl(page, base, agent.Text)
    for (const command of commands) endpointOf(new URL(/ '?(http:\S*?)'?$/.exec(command)[1].replaceAll("'\\''", "'")), agent.Text)
    const endpoints = new Set(requests.map(([method, url]) => `${method} ${endpointOf(url, agent.Text)}`))
    assert.deepEqual(browserErrors, [])
    assert.deepEqual([...endpoints].filter(endpoint => !endpoint.startsWith('GET')).sort(), [...commonWrites, ...writes].sort())
  })
}

// Helpers shared by the browser tests.

import assert from 'node:assert/strict'
import {readFileSync} from 'node:fs'
import {createRequire} from 'node:module'
import {chromium} from 'playwright-core'
import {timeout} from './cluster.js'

export const launch = () => chromium.launch({executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium'})

/** Opens a tab and collects its errors. Failed requests are ignored, because a busy machine can cause
 * them and the page must tolerate them.
 * @param {import('playwright-core').Browser} browser @param {string[]} browserErrors @param {import('playwright-core').BrowserContextOptions} [options] */
export async function newTab(browser, browserErrors, options) {
  const page = await browser.newPage({viewport: {width: 1280, height: 800}, reducedMotion: 'reduce', ...options})
  page.setDefaultTimeout(timeout)
  page.on('pageerror', error => browserErrors.push(String(error)))
  page.on('console', message => { if (message.type() === 'error' && !/ERR_|Failed to load resource/.test(message.text())) browserErrors.push(message.text()) })
  return page
}

/** Navigates to a route and waits until the page has drawn it with the data that it already has.
 * @param {import('playwright-core').Page} page @param {string} baseURL @param {string} address */
export async function visit(page, baseURL, address) {
  if (!page.url().startsWith(baseURL)) return void await page.goto(`${baseURL}#/${address}`)
  await page.evaluate(hash => new Promise(drawn => {
    if (new URL(hash, location.href).href === location.href) return drawn(undefined)
    addEventListener('hashchange', () => requestAnimationFrame(drawn), {once: true})
    location.hash = hash
  }), '#/' + address)
}

const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')

/** Fails if axe finds a serious violation. Redraws are suspended during the scan, because axe reports
 * false positives for elements that change.
 * @param {import('playwright-core').Page} page */
export async function assertAccessible(page) {
  if (!await page.evaluate(() => 'axe' in window)) await page.evaluate(axe)
  const {violations} = await page.evaluate(async () => {
    const request = requestAnimationFrame, postponed = []
    window.requestAnimationFrame = draw => postponed.push(draw)
    await new Promise(request)
    try {
      return await window.axe.run({resultTypes: ['violations'], preload: false})
    } finally {
      window.requestAnimationFrame = request
      for (const draw of postponed) request(draw)
    }
  })
  const serious = violations.filter(v => ['serious', 'critical'].includes(v.impact))
  assert.deepEqual(serious.map(v => [page.url(), v.id, v.nodes[0].html.slice(0, 200), v.nodes[0].failureSummary]), [])
}
